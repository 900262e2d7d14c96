// SPDX-License-Identifier: Apache-2.0
#include "test/sim/tiered/tiered_load.h"

#include <algorithm>
#include <string>
#include <utility>

#include "common/message/message_properties.h"
#include "remoting/protocol/bodies/groups/pop_codec.h"
#include "remoting/stubs/stub_call.h"
#include "test/sim/tiered/archive_image.h"

namespace orbitmq::sim {
namespace {

constexpr char kLaggingGroup[] = "laggards";
constexpr char kLaggingTag[] = "blue";

int64_t LocalLogStart(BrokerNode& broker) {
  const auto segments = LocalSegments(broker);
  return segments.empty() ? 0 : segments.begin()->first;
}

proto::Command SendBackOf(const ArchiveChecker::Entry& entry) {
  const proto::ConsumerSendMsgBackRequestHeader header{.offset = entry.log_offset,
                                                       .group = GroupCluster::kReaderGroup,
                                                       .delay_level = 1,
                                                       .origin_topic = entry.topic->name,
                                                       .max_reconsume_times = 16};
  return proto::MakeRequest(proto::RequestCode::kConsumerSendMsgBack, header);
}

}  // namespace

TieredLoad::TieredLoad(GroupCluster& cluster, ElectedGroup& group, Counts& counts)
    : cluster_(cluster),
      group_(group),
      counts_(counts),
      checker_(cluster, group),
      ordered_pops_(random().Chance(1, 4)) {
  for (const Topic& topic : topics_) {
    cluster_.PutTopic(
        group_, topic.name, ArchiveChecker::kQueues,
        topic.retention == kLongRetention ? "" : StrCat("+reserve.time=", topic.retention.count()));
  }
  cluster_.PutConsumerGroup(GroupCluster::kReaderGroup);
  cluster_.PutConsumerGroup(kLaggingGroup);
  Repeat(&TieredLoad::Send, 400);
  Repeat(&TieredLoad::Replay, 500);
  Repeat(&TieredLoad::Seek, 1500);
  Repeat(&TieredLoad::Pop, 5000);
}

void TieredLoad::Repeat(void (TieredLoad::*action)(), int64_t pause_ms_max) {
  (this->*action)();
  cluster_.time().After(cluster_.time().Between(0, pause_ms_max),
                        lifetime_.Guard([=, this] { Repeat(action, pause_ms_max); }));
}

std::optional<TieredLoad::Pull> TieredLoad::AnyPosition() {
  Topic& topic = topics_[random().Below(topics_.size())];
  if (topic.version % 2 == 1) return std::nullopt;
  // The second queue is often absent from a segment, and from the whole local log.
  const int32_t queue_id = random().Chance(1, 6) ? 1 : 0;
  const auto& queue = topic.queues[queue_id];
  return Pull{group_.master, &topic, queue_id,
              random().Between(0, queue.empty() ? 0 : queue.rbegin()->first)};
}

void TieredLoad::Send() {
  const auto target = AnyPosition();
  if (!sending_ || !target) return;
  // The other topics have idle periods, in which they vanish from the local log.
  const auto period = static_cast<uint32_t>(cluster_.now().time_since_epoch() / std::chrono::seconds(15));
  const bool idle =
      period > 0 && StableDraw(cluster_.world().history.seed, (period + 1) / 2, target->topic->name) % 3 == 0;
  Topic& topic = idle ? kept() : *target->topic;
  proto::SendMessageRequestHeader header;
  header.producer_group = "P";
  header.topic = topic.name;
  header.default_topic = "none";  // The send must not create the topic.
  header.queue_id = target->queue_id;
  std::vector<Entry*> entries(random().Chance(1, 4) ? 3 : 1);
  header.batch = entries.size() > 1;
  std::string body;
  for (Entry*& entry : entries) {
    entry = &checker_.NewMessage(topic);
    const std::string properties =
        PropertiesFromMap({{std::string(property::kTags), std::string(entry->tag())}});
    const std::string own = MakeBody(cluster_.world().history.seed, entry->number,
                                     kBodyBytesMin + random().Below(7000) / entries.size());
    if (*header.batch) {
      AppendBatchEntry({0, own, properties}, body);
    } else {
      header.properties = properties;
      body = own;
    }
  }
  proto::Command request = proto::MakeRequest(proto::RequestCode::kSendMessage, header);
  request.body.emplace_back(std::move(body));
  auto on_reply = [this, entries, &topic, version = topic.version, succeeds_until = sends_succeed_until_](
                      const Result<proto::SendMessageResponseHeader>& reply) {
    if (topic.version != version) return;
    if (reply.ok()) {
      const auto ids = Split(reply->msg_id, ',');
      for (size_t i = 0; i < entries.size(); ++i) {
        ++counts_.acked;
        checker_.OnStored(*entries[i], reply->queue_id,
                          QueueOffset{reply->queue_offset} + static_cast<int64_t>(i),
                          DecodeOffsetMessageId(ids.at(i)).value().log_offset);
      }
    } else if (cluster_.now() < succeeds_until) {
      cluster_.Report("send",
                      StrCat("a send failed although only the bucket has faults: ", reply.status().text()));
    }
  };
  cluster_.probe().Call(group_.master->address(), std::move(request),
                        net::ExpectHeader<proto::SendMessageResponseHeader>(lifetime_.Guard(on_reply)));
}

void TieredLoad::EmptyTopic() {
  Topic& topic = topics_.back();
  const bool purge = random().Chance(1, 2);
  cluster_.world().log.Add(StrCat(purge ? "purging " : "deleting ", topic.name, " in ", group_.name));
  ++topic.version;
  replay_.reset();
  const auto code = purge ? proto::RequestCode::kPurgeTopic : proto::RequestCode::kDeleteTopicInBroker;
  cluster_.CallMaster(group_, proto::MakeRequest(code, proto::DeleteTopicRequestHeader{topic.name}));
  if (!purge) cluster_.PutTopic(group_, topic.name, ArchiveChecker::kQueues);
  checker_.OnEmptied(topic);
  ++topic.version;
}

void TieredLoad::StartPull(const Pull& pull, Completion<Pulled> done) {
  proto::PullMessageRequestHeader header;
  header.consumer_group = GroupCluster::kReaderGroup;
  header.topic = pull.topic->name;
  header.queue_id = pull.queue_id;
  header.queue_offset = pull.from;
  header.max_msg_nums = static_cast<int32_t>(random().Between(1, 16));
  header.sys_flag = pull_flag::kSubscription;
  const bool sql = !pull.tag.empty() && random().Chance(1, 2);
  header.expression_type = sql ? "SQL92" : "TAG";
  header.subscription =
      sql ? StrCat("TAGS = '", pull.tag, "'") : std::string(pull.tag.empty() ? "*" : pull.tag);
  auto on_reply = [this, pull, version = pull.topic->version, local_min = LocalLogStart(*pull.broker),
                   done = std::move(done)](const Result<proto::Command>& reply) mutable {
    if (pull.topic->version != version) return;
    if (!reply.ok()) return done(reply.status());
    using Code = proto::ResponseCode;
    if (reply->code != Code::kSuccess && reply->code != Code::kPullNotFound &&
        reply->code != Code::kPullRetryImmediately && reply->code != Code::kPullOffsetMoved) {
      return done(proto::StatusFromResponse(*reply));
    }
    const int64_t next =
        proto::DecodeHeader<proto::PullMessageResponseHeader>(*reply).value().next_begin_offset;
    Pulled pulled{checker_.CheckPull(pull, reply->JoinedBody().view(), next), next};
    for (const Entry* entry : pulled.entries) counts_.archive_pulls += entry->log_offset < local_min ? 1 : 0;
    done(std::move(pulled));
  };
  cluster_.probe().Call(pull.broker->address(), proto::MakeRequest(proto::RequestCode::kPullMessage, header),
                        lifetime_.Guard(std::move(on_reply)));
}

void TieredLoad::Replay() {
  if (!replay_ || random().Chance(1, 4)) replay_ = AnyPosition();
  if (!replay_) return;
  Pull pull = *replay_;
  pull.tag = random().Chance(1, 3) ? "red" : "";
  // A slave may not know yet that a topic has been emptied.
  const bool any_replica = pull.topic->version == 0 && random().Chance(1, 2);
  pull.broker = any_replica ? group_.replicas[random().Below(group_.replicas.size())] : group_.master;
  StartPull(pull, [this, pull](const Result<Pulled>& pulled) {
    if (!pulled.ok()) return;
    replay_ = pull;
    replay_->from = pulled->next;
    if (pull.topic != &kept() || pulled->entries.empty() || !random().Chance(1, 4)) return;
    const Entry& entry = *pulled->entries.back();
    cluster_.probe().Call(group_.master->address(), SendBackOf(entry),
                          net::ExpectSuccess(lifetime_.Guard([this, &entry](const Result<Done>& sent) {
                            if (sent.ok()) sent_back_.insert(entry.number);
                          })));
  });
}

void TieredLoad::Seek() {
  const auto at = AnyPosition();
  if (!at || at->topic->queues[at->queue_id].empty()) return;
  const Entry& entry = *at->topic->queues[at->queue_id].lower_bound(at->from)->second;
  if (!entry.store_ms) return;
  const bool upper = random().Chance(1, 2);
  const proto::SearchOffsetRequestHeader header{
      entry.topic->name, at->queue_id, *entry.store_ms + random().Between(upper ? 0 : -1, 1),
      upper ? proto::BoundaryType::kUpper : proto::BoundaryType::kLower};
  auto on_reply = [this, header, upper, &entry,
                   version = entry.topic->version](const Result<proto::SearchOffsetResponseHeader>& reply) {
    if (!reply.ok() || entry.topic->version != version || (upper && !checker_.IsRequired(entry))) return;
    ++counts_.seeks;
    checker_.CheckSeek(*entry.topic, header, reply->offset);
  };
  cluster_.probe().Call(group_.master->address(),
                        proto::MakeRequest(proto::RequestCode::kSearchOffsetByTimestamp, header),
                        net::ExpectHeader<proto::SearchOffsetResponseHeader>(lifetime_.Guard(on_reply)));
}

void TieredLoad::Pop() {
  const proto::PopMessageRequestHeader header{
      .consumer_group = kLaggingGroup,
      .topic = kKeptTopic,
      .max_msg_nums = sending_ ? 2 : 32,
      .invisible_time = random().Between(1000, sending_ ? 15'000 : 2000),
      .poll_time = random().Between(0, 1) * 500,
      .exp = kLaggingTag,
      .order = ordered_pops_};
  auto on_reply = [this, local_min = LocalLogStart(*group_.master)](const Result<proto::Command>& reply) {
    if (reply.ok() && reply->code == proto::ResponseCode::kSuccess) OnPopped(*reply, local_min);
  };
  cluster_.probe().Call(group_.master->address(), proto::MakeRequest(proto::RequestCode::kPopMessage, header),
                        lifetime_.Guard(on_reply));
}

void TieredLoad::OnPopped(const proto::Command& reply, int64_t local_min) {
  const bool time_out = sending_ && random().Chance(1, 3);
  const Bytes records = reply.JoinedBody();
  for (const auto& [entry, record] : checker_.Decode(records.view(), kLaggingTag)) {
    counts_.archive_pops += record.log_offset.value < local_min ? 1 : 0;
    if (!time_out) processed_.insert(entry->number);
  }
  if (time_out) return;
  const auto header = proto::DecodeHeader<proto::PopMessageResponseHeader>(reply).value();
  const auto queues = proto::ParsePoppedQueues(header).value();
  proto::BatchAcks batch{group_.name};
  for (const proto::PoppedQueue& queue : queues) {
    batch.acks.push_back({kLaggingGroup, kKeptTopic, queue.source, queue.queue_id, queue.start_offset,
                          header.pop_time, header.invisible_time, header.revive_qid, queue.offsets});
  }
  cluster_.probe().Call(group_.master->address(),
                        net::BareRequest(proto::RequestCode::kBatchAckMessage, proto::EncodeBatchAcks(batch)),
                        [](const Result<proto::Command>&) {});
}

TieredLoad::Pulled TieredLoad::AwaitProgress(const Pull& pull) {
  const auto pull_at = [&](BrokerNode* broker) {
    return cluster_.AwaitResult<Pulled>([&](auto done) {
      StartPull({broker, pull.topic, pull.queue_id, pull.from}, std::move(done));
    });
  };
  Status error;
  for (int attempt = 0; attempt < 100 && !cluster_.failed(); ++attempt, cluster_.RunFor(Millis(200))) {
    auto pulled = pull_at(pull.broker);
    error = pulled.status();
    if (!pulled.ok()) continue;
    if (pulled->next > pull.from) return *pulled;
    // Only the master moves a consumer past messages that are gone.
    pulled = pull_at(group_.master);
    if (pulled.ok() && pulled->entries.empty() && pulled->next > pull.from) return *pulled;
  }
  cluster_.Report("liveness", StrCat(pull.broker->name(), " does not serve offset ", pull.from, " of ",
                                     pull.topic->name, "/", pull.queue_id, ": ", error.text()));
  return {};
}

int64_t TieredLoad::ReadAll(BrokerNode& replica) {
  std::set<int64_t> missing_segments;
  for (Topic& topic : topics_) {
    for (int32_t queue_id = 0; queue_id < ArchiveChecker::kQueues; ++queue_id) {
      const auto stored = topic.queues[queue_id];  // A copy, because sends continue.
      Pulled pulled;
      for (const auto& [offset, entry] : stored) {
        while (pulled.next <= offset && !cluster_.failed())
          pulled = AwaitProgress({&replica, &topic, queue_id, pulled.next});
        if (std::ranges::count(pulled.entries, entry) == 0 && !checker_.HasExpired(*entry))
          missing_segments.insert(entry->segment());
      }
    }
  }
  return cluster_.failed() ? 0 : std::ssize(missing_segments);
}

const TieredLoad::Entry* TieredLoad::FirstUnprocessed() {
  for (const auto& queue : kept().queues) {
    for (const auto& [offset, entry] : queue) {
      if (entry->tag() == kLaggingTag && checker_.IsRequired(*entry) && !processed_.contains(entry->number))
        return entry;
    }
  }
  return nullptr;
}

void TieredLoad::CheckSendBacks() {
  // The first message is only in the archive.
  const Entry& first = *kept().queues[0].begin()->second;
  cluster_.CallMaster(group_, SendBackOf(first));
  sent_back_.insert(first.number);
  counts_.send_backs += std::ssize(sent_back_);
  cluster_.RunFor(std::chrono::seconds(2));  // Longer than the first delay level.
  int64_t from = 0;
  for (const auto& [offset, number] :
       cluster_.ReadNumbers(group_, {RetryTopic(GroupCluster::kReaderGroup), 0}, from))
    sent_back_.erase(number);
  if (!sent_back_.empty())
    cluster_.Report("skip", StrCat(group_.name, " lost the send-back of message ", *sent_back_.begin()));
}

void TieredLoad::Drain() {
  // A gap may have taken a retry's copy of any message. Ordered pops make no copies.
  if (ordered_pops_ || !checker_.any_excused()) {
    for (int i = 0; i < 200 && FirstUnprocessed() != nullptr; ++i) {
      Pop();
      cluster_.RunFor(Millis(200));
    }
    if (const Entry* entry = FirstUnprocessed()) {
      cluster_.Report("skip", StrCat("the pop consumer of ", group_.name, " does not get message ",
                                     entry->number, " at log offset ", entry->log_offset));
    }
  }
  lifetime_.Renew();
  if (!cluster_.failed() && !checker_.any_excused()) CheckSendBacks();
}

}  // namespace orbitmq::sim
