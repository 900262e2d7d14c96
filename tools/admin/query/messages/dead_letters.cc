// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/query/messages/dead_letters.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "common/base/base64.h"
#include "common/base/strings.h"
#include "common/base/utf8.h"
#include "common/message/message_id.h"
#include "common/message/message_properties.h"
#include "common/message/names.h"
#include "common/message/sys_flag.h"
#include "remoting/protocol/bodies/groups/pop_codec.h"
#include "remoting/protocol/bodies/groups/redelivery.h"
#include "remoting/protocol/codes.h"
#include "remoting/protocol/header_codec.h"
#include "remoting/stubs/stub_call.h"
#include "tools/admin/client/extension_call.h"
#include "tools/admin/client/name_checks.h"
#include "tools/admin/query/messages/message_view.h"

namespace orbitmq::tools {
namespace {

struct DeadLetterPage {
  proto::DeadLetterPageHeader header{};
  Bytes records{};
  bool has_resent_times = false;
};

Result<DeadLetterPage> GetDeadLetterPage(Cluster& cluster, const Endpoint& broker, const std::string& group,
                                         int64_t offset) {
  const proto::DeadLettersRequestHeader header{group, DlqTopic(group), offset};
  for (BrokerWait wait(cluster, broker);;) {
    const auto reply =
        CallExtension(cluster.admin(), broker,
                      proto::MakeRequest(proto::RequestCode::kGetDeadLetterStates, header), "resend history");
    if (!reply.ok()) return reply.status();
    auto page = proto::DecodeHeader<proto::DeadLetterPageHeader>(*reply);
    if (!page.ok()) return page.status();
    if (page->waiting_for.empty()) return DeadLetterPage{*std::move(page), reply->JoinedBody(), true};
    if (Status paused = wait.Pause(page->waiting_for); !paused.ok()) return paused;
  }
}

// For Apache's broker.
Result<DeadLetterPage> PullDeadLetterPage(Cluster& cluster, const Endpoint& broker, const std::string& group,
                                          int64_t offset) {
  proto::PullMessageRequestHeader header;
  header.consumer_group = names::kToolsConsumerGroup;
  header.topic = DlqTopic(group);
  header.queue_offset = offset;
  header.max_msg_nums = proto::kDeadLettersPerRequestMax;
  header.sys_flag = pull_flag::kSubscription;
  header.subscription = kSubscribeAll;
  header.expression_type = kExpressionTypeTag;
  auto reply = cluster.admin().Call(&net::BrokerStub::Pull, broker, header);
  if (reply.status().wire_code() == proto::ResponseCode::kNoPermission) {
    return reply.status().Annotate(StrCat("if the topic is not readable, run mqadmin updateTopicPerm -b ",
                                          ShellWord(broker.ToString()), " -t ", ShellWord(header.topic),
                                          " -p 6"));
  }
  if (!reply.ok()) return reply.status();
  return DeadLetterPage{
      {.max_offset = reply->header.max_offset, .next_offset = reply->header.next_begin_offset},
      std::move(reply->body)};
}

bool IsSelectedDeadLetter(const DeadLetter& message, const DeadLetterSelection& selection) {
  const int64_t stored_ms = ToEpochMillis(message.view.store_time);
  return stored_ms >= selection.begin_ms && stored_ms < selection.end_ms &&
         (selection.topic.empty() || message.topic == selection.topic) &&
         (selection.ids.empty() || selection.ids.contains(message.id) ||
          selection.ids.contains(message.offset_id)) &&
         (selection.filter == nullptr || selection.filter->MatchesProperties(message.view.properties));
}

Result<std::vector<DeadLetter>> SelectDeadLetters(const DeadLetterPage& page, const DeadLetterQueue& queue,
                                                  const DeadLetterSelection& selection) {
  const std::vector<std::string_view> resent_times = Split(page.header.resent_times, ',');
  const std::vector<std::string_view> discarded_times = Split(page.header.discarded_times, ',');
  std::vector<DeadLetter> selected;
  std::string_view rest = page.records.view();
  for (size_t i = 0; !rest.empty(); ++i) {
    const auto view = DecodeMessage(rest, BodyCheck::kTrust);
    if (!view.ok()) return view.status().Annotate(queue.broker.ToString());
    rest.remove_prefix(static_cast<size_t>(view->total_bytes));
    DeadLetter message{.page = page.records,
                       .view = *view,
                       .broker_name = queue.broker_name,
                       .offset_id = EncodeOffsetMessageId({view->store_host, view->log_offset})};
    message.id = FindProperty(view->properties, property::kUniqueKey).value_or(message.offset_id);
    message.topic = proto::PoppedTopic(FindProperty(view->properties, property::kRetryTopic).value_or(""),
                                       selection.group);
    if (page.has_resent_times) {
      if (i < resent_times.size()) message.resent_ms = ParseInt<int64_t>(resent_times[i]);
      if (!message.resent_ms)
        return Status(StatusCode::kCorrupt, StrCat(queue.broker.ToString(), ": invalid resentTimes"));
    }
    if (i < discarded_times.size()) message.discarded_ms = ParseInt<int64_t>(discarded_times[i]).value_or(0);
    if (const auto failure = FindFailure(view->properties, view->reconsume_times))
      message.failure = BoundedFailure(failure->reason, failure->consumer);
    if (view->queue_offset.value < queue.end && IsSelectedDeadLetter(message, selection))
      selected.push_back(std::move(message));
  }
  return selected;
}

class DeadLetterCountStub final {
 public:
  explicit DeadLetterCountStub(net::RpcClient& rpc) : rpc_(rpc) {}
  void Count(const Endpoint& to, const proto::DeadLettersRequestHeader& header, Duration timeout,
             Completion<proto::DeadLetterCountHeader> done) {
    rpc_.Call(to, proto::MakeRequest(proto::RequestCode::kCountDeadLetters, header), timeout,
              net::ExpectHeader(std::move(done)));
  }

 private:
  net::RpcClient& rpc_;
};

// A queue of a dead-letter topic that has messages.
struct FilledDeadLetterQueue {
  size_t group_index = 0;
  Endpoint broker{};
  MessageQueue queue{};
  proto::TopicOffset range{};
  int64_t recent_from = 0;  // A queue offset.
};

// Records failures in `counts`, as does FindRecentDeadLetters.
std::vector<FilledDeadLetterQueue> FindFilledQueues(Cluster& cluster, const std::vector<Endpoint>& brokers,
                                                    const std::vector<std::string>& groups,
                                                    std::vector<Result<DeadLetterCount>>& counts) {
  std::vector<std::pair<Endpoint, std::string>> requests;
  for (const std::string& group : groups) {
    for (const Endpoint& broker : brokers) requests.emplace_back(broker, DlqTopic(group));
  }
  std::vector<FilledDeadLetterQueue> filled;
  const auto stats = cluster.admin().CallEach(&net::AdminStub::GetTopicStats, requests);
  for (size_t i = 0; i < requests.size(); ++i) {
    if (stats[i].status().wire_code() == proto::ResponseCode::kTopicNotExist) continue;
    if (!stats[i].ok()) {
      counts[i / brokers.size()] = stats[i].status();
      continue;
    }
    for (const auto& [queue, range] : stats[i]->offset_table) {
      if (range.max_offset > range.min_offset)
        filled.push_back({i / brokers.size(), requests[i].first, queue, range, range.max_offset});
    }
  }
  return filled;
}

void FindRecentDeadLetters(Cluster& cluster, int64_t from_ms, std::vector<FilledDeadLetterQueue>& queues,
                           std::vector<Result<DeadLetterCount>>& counts) {
  std::vector<std::pair<Endpoint, proto::SearchOffsetRequestHeader>> searches;
  std::vector<FilledDeadLetterQueue*> searched;
  for (FilledDeadLetterQueue& filled : queues) {
    if (filled.range.last_update_timestamp < from_ms) continue;
    searches.push_back(
        {filled.broker,
         {.topic = filled.queue.topic, .queue_id = filled.queue.queue_id, .timestamp = from_ms}});
    searched.push_back(&filled);
  }
  const auto starts = cluster.admin().CallEach(&net::BrokerStub::SearchOffset, searches);
  for (size_t i = 0; i < searches.size(); ++i) {
    if (starts[i].ok()) {
      searched[i]->recent_from = *starts[i];
    } else {
      counts[searched[i]->group_index] = starts[i].status();
    }
  }
}

// Only queue 0 of an OrbitMQ broker has resends and discards. `reply` is the first response to `request`.
Result<proto::DeadLetterCountHeader> FinishDeadLetterCount(Cluster& cluster,
                                                           const FilledDeadLetterQueue& filled,
                                                           const proto::DeadLettersRequestHeader& request,
                                                           Result<proto::DeadLetterCountHeader> reply) {
  if (filled.queue.queue_id != 0 ||
      reply.status().wire_code() == proto::ResponseCode::kRequestCodeNotSupported) {
    return proto::DeadLetterCountHeader{
        .pending = filled.range.max_offset - filled.range.min_offset,
        .recent = std::max<int64_t>(filled.range.max_offset - filled.recent_from, 0),
        .latest_time = filled.range.last_update_timestamp};
  }
  for (BrokerWait wait(cluster, filled.broker); reply.ok() && !reply->waiting_for.empty();) {
    if (Status paused = wait.Pause(reply->waiting_for); !paused.ok()) return paused;
    reply = cluster.admin().Call(&DeadLetterCountStub::Count, filled.broker, request);
  }
  return reply;
}

}  // namespace

std::vector<Result<DeadLetterCount>> CountDeadLetters(Cluster& cluster, const std::vector<Endpoint>& brokers,
                                                      const std::vector<std::string>& groups,
                                                      int64_t recent_from_ms) {
  std::vector<Result<DeadLetterCount>> counts(groups.size(), DeadLetterCount());
  std::vector<FilledDeadLetterQueue> queues = FindFilledQueues(cluster, brokers, groups, counts);
  FindRecentDeadLetters(cluster, recent_from_ms, queues, counts);
  std::vector<std::pair<Endpoint, proto::DeadLettersRequestHeader>> requests;
  for (const FilledDeadLetterQueue& filled : queues)
    requests.push_back({filled.broker, {groups[filled.group_index], filled.queue.topic, filled.recent_from}});
  const auto replies = cluster.admin().CallEach(&DeadLetterCountStub::Count, requests);
  for (size_t i = 0; i < queues.size(); ++i) {
    Result<DeadLetterCount>& count = counts[queues[i].group_index];
    if (!count.ok()) continue;
    const auto part = FinishDeadLetterCount(cluster, queues[i], requests[i].second, replies[i]);
    if (!part.ok()) {
      count = part.status();
      continue;
    }
    count->pending += part->pending;
    count->recent += part->recent;
    if (part->latest_time <= count->latest_ms) continue;
    count->latest_ms = part->latest_time;
    count->latest_failure = BoundedFailure(part->latest_reason, part->latest_consumer);
  }
  return counts;
}

Result<std::vector<DeadLetterQueue>> FindDeadLetterQueues(Cluster& cluster, const std::string& group) {
  const auto view = cluster.View();
  if (!view.ok()) return view.status();
  cluster.ReportLostBrokers();
  std::vector<DeadLetterQueue> queues;
  const auto route = cluster.Route(DlqTopic(group));
  if (route.status().wire_code() == proto::ResponseCode::kTopicNotExist) {
    if (Status known = CheckGroupIsKnown(cluster, BrokersToCheckNames(*view), group); !known.ok())
      return known;
    return queues;
  }
  if (!route.ok()) return route.status();
  for (const proto::BrokerData& broker : route->broker_datas) {
    if (const auto address = SelectAddress(broker))
      queues.push_back({broker.broker_name, *address, MasterAddress(broker).has_value()});
  }
  std::ranges::sort(queues, {}, &DeadLetterQueue::broker_name);
  return queues;
}

Result<int64_t> ScanDeadLetters(Cluster& cluster, const DeadLetterQueue& queue,
                                const DeadLetterSelection& selection, const DeadLetterVisitor& visit) {
  DeadLetterQueue rest = queue;
  auto read = &GetDeadLetterPage;
  while (rest.begin < rest.end) {
    if (cluster.observer().Interrupted()) return InterruptedError();
    auto page = read(cluster, queue.broker, selection.group, rest.begin);
    if (page.status().code() == StatusCode::kNotSupported) {
      read = &PullDeadLetterPage;
      page = read(cluster, queue.broker, selection.group, rest.begin);
    }
    if (!page.ok()) return page.status();
    rest.end = std::min(rest.end, page->header.max_offset);
    if (rest.begin >= rest.end) break;
    if (page->header.next_offset <= rest.begin) {
      return Status(StatusCode::kIoError,
                    StrCat(queue.broker.ToString(), ": cannot read the dead letter at offset ", rest.begin));
    }
    rest.begin = page->header.next_offset;
    const auto selected = SelectDeadLetters(*page, rest, selection);
    if (!selected.ok()) return selected.status();
    if (!selected->empty() && !visit(*selected)) break;
    cluster.observer().ReportProgress(
        StrCat(queue.broker_name, ": at dead letter ", std::min(rest.begin, rest.end), " of ", rest.end));
  }
  return std::min(rest.begin, rest.end);
}

Json::Members ToJson(const DeadLetter& message, size_t body_bytes_max) {
  const MessageView& view = message.view;
  PropertyMap properties = PropertiesToMap(view.properties);
  std::erase_if(properties, [](const auto& property) { return !IsUtf8(property.first); });
  Json::Members members = {{"msgId", message.id},
                           {"offsetMsgId", message.offset_id},
                           {"topic", message.topic},
                           {"brokerName", message.broker_name},
                           {"queueOffset", view.queue_offset.value},
                           {"bornTimestamp", ToEpochMillis(view.born_time)},
                           {"bornHost", view.born_host.ToString()},
                           {"storeTimestamp", ToEpochMillis(view.store_time)},
                           {"resentTimestamp", Json::Time(message.resent_ms.value_or(0))},
                           {"discardedTimestamp", Json::Time(message.discarded_ms)},
                           {"reconsumeTimes", view.reconsume_times},
                           {"failureReason", message.failure.reason},
                           {"failureConsumer", message.failure.consumer},
                           {"flag", view.flag},
                           {"sysFlag", view.sys_flag},
                           {"properties", Json::ObjectOf(properties)}};
  if (!IsUtf8(view.properties)) members.emplace_back("propertiesBase64", Base64(view.properties));
  if (const auto body = PlainBody(view, body_bytes_max); !body) {
    members.emplace_back("compressedBodyBase64", Base64(view.body));
  } else if (IsUtf8(*body)) {
    members.emplace_back("body", *body);
  } else {
    members.emplace_back("bodyBase64", Base64(*body));
  }
  return members;
}

}  // namespace orbitmq::tools
