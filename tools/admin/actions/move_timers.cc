// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/actions/move_timers.h"

#include <algorithm>
#include <set>
#include <utility>
#include <vector>

#include "common/base/strings.h"
#include "common/message/message_codec.h"
#include "common/message/message_properties.h"
#include "common/message/names.h"
#include "common/message/recall_handle.h"
#include "common/message/sys_flag.h"
#include "remoting/protocol/codes.h"
#include "remoting/stubs/stub_call.h"
#include "tools/admin/query/messages/pending_timers.h"
#include "tools/admin/query/topics/topic_view.h"

namespace orbitmq::tools {
namespace {

using proto::PendingTimer;

// With asynchronous flush, a broker can take 10 s to sync a small write.
constexpr Duration kTimerCopySyncTimeout = std::chrono::seconds(30);

// An application can send different messages with one id.
bool IsSameTimerMessage(const PendingTimer& a, const PendingTimer& b) {
  return a.due_ms == b.due_ms && a.born_ms == b.born_ms && a.body_crc == b.body_crc && a.tags == b.tags &&
         a.keys == b.keys;
}

// The header with which a producer would send `record` to be delivered at the same time.
proto::SendMessageRequestHeader HeaderOfTimerCopy(const MessageView& record, const PendingTimer& timer,
                                                  int32_t queue_count) {
  constexpr std::string_view kRemoved[] = {property::kTimerDelaySec,       property::kTimerDelayMs,
                                           property::kTimerOutMs,          property::kDelayTimeLevel,
                                           property::kTransactionPrepared, property::kWaitStoreMsgOk};
  proto::SendMessageRequestHeader header;
  header.producer_group = "CLI_PRODUCER";
  header.topic = timer.topic;
  header.default_topic = names::kAutoCreateTopic;
  header.default_topic_queue_nums = queue_count;
  header.queue_id =
      ParseInt<int32_t>(FindProperty(record.properties, property::kRealQueueId).value_or("")).value_or(0) %
      queue_count;
  header.sys_flag = WithTransactionType(record.sys_flag, TransactionType::kNone);
  header.born_timestamp = timer.born_ms;
  header.flag = record.flag;
  header.reconsume_times = record.reconsume_times;
  header.properties = record.properties;
  RemoveProperties(header.properties, kRemoved);
  // The destination adds these again. With them, a message near the size limit would be rejected.
  for (const std::string_view name : {property::kRealTopic, property::kRealQueueId, kTimerDueProperty})
    RemoveProperty(header.properties, name);
  SetProperty(header.properties, property::kTimerDeliverMs, StrCat(timer.due_ms));
  return header;
}

class TimerMover final {
 public:
  TimerMover(Cluster& cluster, const DrainTarget& source) : cluster_(cluster), source_(source) {}

  // Copies a whole page before it cancels any original, so that the destinations sync once per page.
  void MovePage(const std::vector<PendingTimer>& timers) {
    destinations_.clear();
    copied_.clear();
    failed_servers_.clear();
    std::vector<Move> moves;
    for (const PendingTimer& timer : timers) {
      if (cluster_.observer().Interrupted()) break;
      if (copied_.contains(timer.commit_log_offset)) continue;
      auto move = CopyAllWithId(timer);
      if (!move.ok()) {
        Leave(timer, move.status());
      } else if (!move->empty()) {
        moves.push_back(*std::move(move));
      }
    }
    const MonoTime deadline = cluster_.env().clock().Monotonic() + kTimerCopySyncTimeout;
    for (const Move& move : moves) {
      if (Status s = Finish(move, deadline); !s.ok()) Leave(move.front().original, s);
      cluster_.observer().ReportProgress(StrCat("moved ", moved_count_, " timer messages"));
    }
  }
  MovedTimers& result() { return result_; }

 private:
  using Destination = TimerDestination;
  struct Copy {
    PendingTimer original;
    Destination at;
  };
  // The messages that one recall cancels: those with the same id that are due in the same second.
  using Move = std::vector<Copy>;

  void Leave(const PendingTimer& timer, const Status& error) {
    MovedTimers::Left& left = result_.left_by_topic[timer.topic];
    if (left.count++ == 0) left.first_error = error.text();
  }

  // Waits for an unreachable server only once per page.
  Result<proto::PendingTimerPage> LookUp(const Endpoint& master, const PendingTimer& timer) {
    if (const auto failed = failed_servers_.find(master); failed != failed_servers_.end())
      return failed->second;
    auto page = FetchTimerPage(cluster_, master,
                               {.topic = timer.topic, .from_ms = timer.due_ms, .msg_id = timer.msg_id});
    if (!page.ok() && AdminConnection::Unreachable(page.status()))
      failed_servers_.emplace(master, page.status());
    return page;
  }

  Result<Move> CopyAllWithId(const PendingTimer& timer) {
    if (timer.msg_id.empty()) return Status(StatusCode::kFailedPrecondition, "the message has no id");
    auto known = destinations_.find(timer.topic);
    if (known == destinations_.end())
      known = destinations_.emplace(timer.topic, FindTimerDestinations(cluster_, source_, timer.topic)).first;
    if (!known->second.ok()) return known->second.status();
    if (timer.due_ms < cluster_.env().clock().WallMillis() + kMoveTimersAfterMin / Millis(1)) return Move();
    const auto originals = LookUp(*source_.master, timer);
    if (!originals.ok()) return originals.status();
    if (originals->timers.empty() && !originals->recalled)
      return Status(StatusCode::kNotFound, "the message is missing from the key index");
    Move move;
    for (const PendingTimer& original : originals->timers) {
      const auto equal = std::ranges::count_if(
          move, [&original](const Copy& copy) { return IsSameTimerMessage(copy.original, original); });
      auto at = EnsureCopy(original, equal + 1, *known->second);
      if (!at.ok()) return at.status();
      move.push_back({original, *std::move(at)});
    }
    for (const Copy& copy : move) copied_.insert(copy.original.commit_log_offset);
    return move;
  }

  // Sends a copy unless the other groups already hold `wanted` messages that are equal to `timer`.
  Result<Destination> EnsureCopy(const PendingTimer& timer, int64_t wanted,
                                 const std::vector<Destination>& all) {
    std::vector<Destination> candidates;
    Status error(StatusCode::kUnavailable, "no other replica group accepts messages for the topic");
    for (const Destination& destination : all) {
      const auto held = LookUp(destination.master, timer);
      if (!held.ok()) return held.status();
      if (!held->writable) continue;
      wanted -= std::ranges::count_if(held->timers,
                                      [&timer](const auto& t) { return IsSameTimerMessage(t, timer); });
      if (wanted <= 0) return destination;
      if (held->recalled) {
        error = {StatusCode::kFailedPrecondition,
                 StrCat("the message was moved away from ", destination.name, " or recalled there")};
      } else {
        candidates.push_back(destination);
      }
    }
    if (candidates.empty()) return error;
    const auto bytes =
        cluster_.admin().Call(&net::AdminStub::ViewMessage, *source_.master,
                              proto::ViewMessageRequestHeader{.offset = timer.commit_log_offset});
    if (!bytes.ok()) return bytes.status();
    const auto record = DecodeMessage(bytes->view(), BodyCheck::kVerifyCrc);
    if (!record.ok()) return record.status();
    // Messages with one id prefer the same group, so that one recall handle still covers them.
    const size_t first = std::hash<std::string>()(timer.msg_id) % candidates.size();
    for (size_t i = 0; i < candidates.size(); ++i) {
      const Destination& to = candidates[(first + i) % candidates.size()];
      BytesChain body;
      body.emplace_back(std::string(record->body));
      const auto sent = cluster_.admin().Call(&net::BrokerStub::Send, to.master,
                                              HeaderOfTimerCopy(*record, timer, to.queue_count),
                                              net::SendKind::kSingle, body);
      if (sent.ok()) return to;
      error = sent.status().Annotate(to.name);
      if (!WasRejected(error)) break;  // The copy may be stored. The next run finds out.
    }
    return error;
  }

  static bool WasRejected(const Status& error) {
    using Code = proto::ResponseCode;
    const auto code = error.wire_code();
    return code == Code::kMessageIllegal || code == Code::kServiceNotAvailable || code == Code::kSystemBusy ||
           code == Code::kNoPermission || code == Code::kTopicNotExist;
  }

  // Waits until all copies that the move has at `copy`'s destination are durable.
  Status AwaitDurable(const Move& move, const Copy& copy, MonoTime deadline) {
    const auto wanted = std::ranges::count_if(move, [&copy](const Copy& other) {
      return other.at.name == copy.at.name && IsSameTimerMessage(other.original, copy.original);
    });
    for (;; cluster_.admin().Pause(Millis(100))) {
      const auto held = LookUp(copy.at.master, copy.original);
      if (!held.ok()) return held.status();
      // Two groups that are both being drained must not each rely on the other's copy.
      if (!held->writable) return {StatusCode::kUnavailable, StrCat(copy.at.name, " is being drained too")};
      const auto durable = std::ranges::count_if(held->timers, [&copy](const PendingTimer& timer) {
        return timer.durable && IsSameTimerMessage(timer, copy.original);
      });
      if (durable >= wanted) return {};
      if (held->recalled || cluster_.env().clock().Monotonic() >= deadline)
        return {StatusCode::kUnavailable,
                StrCat(copy.at.name, " has not confirmed that its copy is durable")};
    }
  }

  Status Finish(const Move& move, MonoTime deadline) {
    for (const Copy& copy : move) {
      if (Status s = AwaitDurable(move, copy, deadline); !s.ok()) return s;
    }
    if (const auto failed = failed_servers_.find(*source_.master); failed != failed_servers_.end())
      return failed->second;
    const PendingTimer& first = move.front().original;
    const proto::MoveTimersRequestHeader header{first.topic, first.recall_handle, move.front().at.name};
    client::BlockingWait<proto::MoveTimersResult> wait;
    net::Invoke(cluster_.admin().rpc(), *source_.master,
                proto::MakeRequest(proto::RequestCode::kMoveTimers, header), cluster_.admin().timeout(),
                wait.done());
    const auto moved = wait.Wait();
    if (!moved.ok()) {
      const Status error = moved.status().Annotate("copied, but the original may still be pending");
      if (AdminConnection::Unreachable(error)) failed_servers_.emplace(*source_.master, error);
      return error;
    }
    for (const Copy& copy : move) {
      if (moved->recalled) {
        RecallCopy(copy);
      } else {
        ++result_.by_destination[copy.at.name];
        ++moved_count_;
      }
    }
    return {};
  }

  // The application recalled the original after it had been copied.
  void RecallCopy(const Copy& copy) {
    const PendingTimer& timer = copy.original;
    const proto::RecallMessageRequestHeader header{
        .topic = timer.topic,
        .recall_handle = EncodeRecallHandle({timer.topic, copy.at.name, timer.due_ms, timer.msg_id})};
    const auto recalled = cluster_.admin().Call(&net::BrokerStub::RecallMessage, copy.at.master, header);
    if (recalled.ok()) return;
    cluster_.observer().ReportServerFailure(
        recalled.status().Annotate(StrCat("a message was recalled during its move, but its copy is still "
                                          "pending; run mqadmin recallMessage -t ",
                                          ShellWord(timer.topic), " -r ", ShellWord(header.recall_handle))));
  }

  Cluster& cluster_;
  const DrainTarget& source_;
  MovedTimers result_;
  int64_t moved_count_ = 0;
  // The state of the current page.
  std::map<std::string, Result<std::vector<Destination>>> destinations_;  // By topic.
  std::set<int64_t> copied_;                                              // Log offsets of originals.
  std::map<Endpoint, Status> failed_servers_;
};

}  // namespace

Result<std::vector<TimerDestination>> FindTimerDestinations(Cluster& cluster, const DrainTarget& source,
                                                            const std::string& topic) {
  // A send to a retry topic can turn into a dead letter, and retries are due soon anyway.
  if (IsRetryTopic(topic) || IsSendForbiddenTopic(topic))
    return Status(StatusCode::kFailedPrecondition, "retries and internal messages are not moved");
  const auto route = cluster.Route(topic);
  if (!route.ok()) return route.status();
  std::vector<TimerDestination> found;
  for (const proto::QueueData& queues : route->queue_datas) {
    const auto broker =
        std::ranges::find(route->broker_datas, queues.broker_name, &proto::BrokerData::broker_name);
    if (broker == route->broker_datas.end() || broker->broker_name == source.name ||
        broker->cluster != source.cluster || !AcceptsSends(queues)) {
      continue;
    }
    const auto master = MasterAddress(*broker);
    // The group may hold a copy from an earlier run.
    if (!master) return Status(StatusCode::kUnavailable, StrCat(broker->broker_name, " has no master"));
    found.push_back({broker->broker_name, *master, queues.write_queue_nums});
  }
  return found;
}

MovedTimers MoveTimers(Cluster& cluster, const DrainTarget& source, Duration after) {
  if (!source.master)
    return {.error = Status(StatusCode::kUnavailable, StrCat(source.name, " has no master"))};
  TimerMover mover(cluster, source);
  const int64_t from_ms =
      cluster.env().clock().WallMillis() + std::max(after, kMoveTimersAfterMin) / Millis(1);
  const auto move_page = [&mover](const proto::PendingTimerPage& page) {
    if (page.writable) return false;  // Writes have been resumed, so the timers can stay.
    mover.MovePage(page.timers);
    return true;
  };
  mover.result().error = cluster.Apply("move the timer messages", *source.master, [&] {
    return ForEachTimerPage(cluster, *source.master, {.from_ms = from_ms}, move_page);
  });
  return std::move(mover.result());
}

}  // namespace orbitmq::tools
