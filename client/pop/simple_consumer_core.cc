// SPDX-License-Identifier: Apache-2.0
#include "client/pop/simple_consumer_core.h"

#include <algorithm>
#include <set>
#include <utility>

#include "client/runtime/client_observer.h"
#include "client/runtime/option_ranges.h"
#include "common/base/strings.h"

namespace orbitmq::client {
namespace {

Status CheckSimpleOptions(const SimpleConsumerOptions& options) {
  if (Status s = CheckConsumerGroup("SimpleConsumerOptions", options.group); !s.ok()) return s;
  const auto invalid = [](const char* text) {
    return Status(StatusCode::kInvalidArgument, StrCat("SimpleConsumerOptions::", text));
  };
  if (options.subscriptions.empty())
    return invalid("subscriptions is empty; subscribe to at least one topic");
  if (options.lite) {
    const Subscription& parent = options.subscriptions.front();
    if (options.subscriptions.size() > 1 || parent.expression != "*" || !parent.parent_topic.empty())
      return invalid("lite needs one subscription: the parent topic, without a filter");
    if (options.prefetch) return invalid("prefetch cannot be combined with lite");
  } else if (options.consume_from == ConsumeFrom::kTimestamp) {
    return invalid(
        "consume_from cannot be kTimestamp; reset the group's offsets with mqadmin resetOffsetByTime");
  }
  if (options.fifo && options.prefetch) return invalid("prefetch cannot be combined with fifo");
  return CheckRanges("SimpleConsumerOptions",
                     {{"shutdown_drain (ms)", options.shutdown_drain.count(), 0, kTimeoutMax.count()}});
}

PopReceiver::Order OrderOf(const SimpleConsumerOptions& options) {
  if (options.lite) return PopReceiver::Order::kLite;
  return options.fifo ? PopReceiver::Order::kFifo : PopReceiver::Order::kAny;
}

Status NotLiteError() {
  return {StatusCode::kFailedPrecondition, "the call needs SimpleConsumerOptions::lite"};
}

Status FixedParentError() {
  return {StatusCode::kFailedPrecondition,
          "a lite consumer cannot change its topic; use SubscribeLite or UnsubscribeLite"};
}

std::vector<ReceivedMessage> QualifiedCopies(std::span<const ReceivedMessage> messages) {
  std::vector<ReceivedMessage> copies;
  copies.reserve(messages.size());
  for (const ReceivedMessage& message : messages) copies.push_back(Qualified(message));
  return copies;
}

// Counts the messages as consumed in the admin statistics. As with a listener, the ack need not succeed.
void RecordConsumedStats(GroupMember& member, std::span<const ReceivedMessage> messages) {
  const MonoTime now = member.instance().Now();
  for (auto first = messages.begin(); first != messages.end();) {
    const PopReceipt* receipt = ReceiptOf(*first);
    const auto end =
        std::find_if(first, messages.end(), [&](const auto& entry) { return ReceiptOf(entry) != receipt; });
    member.stats().RecordConsumed(receipt->ack.topic, {.ok_count = end - first}, now);
    first = end;
  }
}

}  // namespace

SimpleConsumerCore::SimpleConsumerCore(std::shared_ptr<ClientInstance> instance,
                                       SimpleConsumerOptions options)
    : options_(std::move(options)),
      member_(*this, std::move(instance), options_.client,
              {.group = options_.group,
               .consume_type = proto::ConsumeType::kConsumePop,
               .consume_from = options_.consume_from}),
      pop_client_(member_),
      lite_(options_.lite
                ? std::make_unique<LiteSubscriber>(member_, pop_client_, options_.subscriptions[0].topic)
                : nullptr),
      receiver_(member_, pop_client_, OrderOf(options_), options_.prefetch ? &prefetch_ : nullptr,
                lite_.get()) {}

Result<std::shared_ptr<SimpleConsumerCore>> SimpleConsumerCore::Start(
    const std::shared_ptr<ClientRuntime>& runtime, SimpleConsumerOptions options) {
  if (Status named = ApplyNamespace(options); !named.ok()) return named;
  if (Status valid = CheckSimpleOptions(options); !valid.ok()) return valid;
  options.fifo |= options.lite;
  auto subscriptions = ParseSubscriptions(options.subscriptions);
  if (!subscriptions.ok()) return subscriptions.status();
  auto instance = runtime->Join(options.client, {MemberKind::kConsumer, options.group});
  if (!instance.ok()) return instance.status();
  auto core =
      std::shared_ptr<SimpleConsumerCore>(new SimpleConsumerCore(*std::move(instance), std::move(options)));
  core->member_.Start(core, *std::move(subscriptions), {});
  return core;
}

template <class T, class Work>
void SimpleConsumerCore::OnLoop(Completion<T> done, Work work) {
  member_.instance().loop().Post(
      [self = shared_from_this(), done = std::move(done), work = std::move(work)]() mutable {
        if (!self->member_.running()) return done(self->member_.CheckOpen());
        work(std::move(done));
      });
}

void SimpleConsumerCore::Receive(ReceiveOptions options, Completion<Messages> done) {
  options.wait = std::min(options.wait, kTimeoutMax);
  const Status valid = CheckRanges(
      "ReceiveOptions", {{"messages_max", options.messages_max, 1, 1024},
                         {"invisible_time (ms)", options.invisible_time.count(), 10, kTimeoutMax.count()},
                         {"wait (ms)", options.wait.count(), 0, kTimeoutMax.count()}});
  if (!valid.ok()) return done(valid);
  if (options_.prefetch && member_.CheckOpen().ok()) {
    if (Messages prefetched = prefetch_.Take(options, member_.instance().Now()); !prefetched.empty())
      return done(std::move(prefetched));
  }
  OnLoop(std::move(done), [this, options](Completion<Messages> then) {
    // Frees the acknowledged messages before new ones are allocated.
    GatherBackgroundAcks();
    LookUpNewTopics();
    receiver_.Receive(options, std::move(then));
  });
}

// Without this, a short Receive could expire before the first rebalance has found the topic's brokers.
void SimpleConsumerCore::LookUpNewTopics() {
  std::erase_if(looked_up_versions_,
                [this](const auto& entry) { return !member_.SubscriptionOf(entry.first); });
  for (const auto& [name, subscription] : member_.subscriptions()) {
    const int64_t version = subscription.data.sub_version;
    if (looked_up_versions_[name] == version) continue;
    looked_up_versions_[name] = version;
    receiver_.BeginLookup();
    member_.instance().Lookup({name}, [weak = weak_from_this()](const Result<RoutePtr>& route) {
      const auto self = weak.lock();
      if (!self || !self->member_.running()) return;
      if (route.ok()) self->SetSourcesFromRoute(**route);
      self->receiver_.EndLookup();
    });
  }
}

void SimpleConsumerCore::SetSourcesFromRoute(const TopicRoute& route) {
  if (lite_) lite_->Sync();
  receiver_.SetSources(route.topic, PopSourcesOf(route));
}

SimpleConsumerCore::Messages SimpleConsumerCore::PrepareDelivery(Messages messages) {
  Messages plain;
  plain.reserve(messages.size());
  std::set<std::pair<MessageQueue, std::string>> blocked_queues;
  for (ReceivedMessage& message : messages) {
    const auto queue = [&message] { return std::pair(message.queue(), ReceiptOf(message)->lite_topic); };
    if (!blocked_queues.empty() && blocked_queues.contains(queue())) continue;
    if (!IsCompressed(message)) {
      plain.push_back(std::move(message));
    } else if (auto decompressed = DecompressMessage(message); decompressed.ok()) {
      plain.push_back(*std::move(decompressed));
    } else {
      log().Error("cannot decompress a message; it will be redelivered after its invisible time",
                  {{"topic", message.topic()},
                   {"message", message.message_id()},
                   {"reason", decompressed.status().ToString()}});
      if (options_.fifo) blocked_queues.insert(queue());
    }
  }
  StripNamespace(name_space(), plain);
  if (ClientObserver* observer = member_.observer()) observer->OnDelivered(plain);
  return plain;
}

Status SimpleConsumerCore::CheckReceipts(std::span<const ReceivedMessage> messages) const {
  for (const ReceivedMessage& message : messages) {
    const PopReceipt* receipt = ReceiptOf(message);
    if (receipt != nullptr && receipt->ack.consumer_group == options_.group) continue;
    return {StatusCode::kInvalidArgument,
            StrCat("message '", Printable(message.message_id()), "' was not returned by Receive for group '",
                   options_.group, "'")};
  }
  return member_.CheckOpen();
}

void SimpleConsumerCore::Ack(std::span<const ReceivedMessage> messages, Completion<Done> done) {
  if (Status valid = CheckReceipts(messages); !valid.ok()) return done(valid);
  OnLoop(std::move(done),
         [this, all = QualifiedCopies(messages)](Completion<Done> then) { AckOnLoop(all, std::move(then)); });
}

void SimpleConsumerCore::AckOnLoop(const Messages& messages, Completion<Done> done) {
  RecordConsumedStats(member_, messages);
  if (!options_.fifo || lite_) return pop_client_.Ack(messages, std::move(done));
  // The acks may unblock their queues, and Apache's broker sends no notification for that.
  pop_client_.Ack(messages, [weak = weak_from_this(), messages,
                             done = std::move(done)](Result<Done> result) mutable {
    if (const auto self = weak.lock()) {
      for (const ReceivedMessage& message : messages) {
        self->receiver_.MarkReady({message.queue().topic, message.queue().broker_name, proto::kPopAnyQueue});
      }
    }
    done(std::move(result));
  });
}

Status SimpleConsumerCore::AckInBackground(std::span<const ReceivedMessage> messages) {
  if (Status valid = CheckReceipts(messages); !valid.ok()) return valid;
  ClientInstance& instance = member_.instance();
  if (options_.fifo) {  // Do not linger: the next messages in the queue are blocked on these acks.
    instance.loop().Post([self = shared_from_this(), all = QualifiedCopies(messages)] {
      self->AckOnLoop(all, [](Result<Done>) {});
    });
    return {};
  }
  {
    const MutexLock lock(mutex_);
    for (const ReceivedMessage& message : messages) background_acks_.push_back(Qualified(message));
    if (ack_flush_scheduled_) return {};
    ack_flush_scheduled_ = true;
  }
  const auto send = [weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->SendBackgroundAcks();
  };
  instance.loop().PostAt(instance.Now() + PopClient::kAckLinger, send).Detach();
  return {};
}

void SimpleConsumerCore::GatherBackgroundAcks() {
  Messages messages;
  {
    const MutexLock lock(mutex_);
    messages.swap(background_acks_);
  }
  RecordConsumedStats(member_, messages);
  for (const ReceivedMessage& message : messages) pop_client_.AckSoon(message);
}

void SimpleConsumerCore::SendBackgroundAcks() {
  {
    const MutexLock lock(mutex_);
    ack_flush_scheduled_ = false;
  }
  GatherBackgroundAcks();
  pop_client_.Flush();
}

void SimpleConsumerCore::ChangeInvisibleTime(const ReceivedMessage& message, Millis time,
                                             Completion<ReceivedMessage> done) {
  Status valid =
      CheckRanges("ChangeInvisibleTime", {{"invisible_time (ms)", time.count(), 0, kTimeoutMax.count()}});
  if (valid.ok()) valid = CheckReceipts({&message, 1});
  if (!valid.ok()) return done(valid);
  OnLoop(std::move(done), [this, qualified = Qualified(message), time](Completion<ReceivedMessage> then) {
    auto strip = [names = name_space(),
                  last = std::move(then)](const Result<ReceivedMessage>& renewed) mutable {
      last(renewed.ok() ? StripNamespace(names, *renewed) : renewed);
    };
    pop_client_.ChangeInvisibleTime(qualified, time, std::move(strip));
  });
}

Status SimpleConsumerCore::Subscribe(const Subscription& subscription) {
  return lite_ ? FixedParentError() : member_.Subscribe(subscription);
}

Status SimpleConsumerCore::Unsubscribe(const std::string& topic) {
  return lite_ ? FixedParentError() : member_.Unsubscribe(topic);
}

void SimpleConsumerCore::SubscribeLite(std::vector<std::string> names, const LiteStart& start,
                                       Completion<Done> done) {
  if (!lite_) return done(NotLiteError());
  OnLoop(std::move(done), [this, names = std::move(names), start](Completion<Done> then) {
    lite_->Subscribe(names, start, std::move(then));
  });
}

void SimpleConsumerCore::UnsubscribeLite(std::vector<std::string> names, Completion<Done> done) {
  if (!lite_) return done(NotLiteError());
  OnLoop(std::move(done), [this, names = std::move(names)](Completion<Done> then) {
    lite_->Unsubscribe(names, std::move(then));
  });
}

void SimpleConsumerCore::SuspendLite(const ReceivedMessage& message, Millis time,
                                     Completion<ReceivedMessage> done) {
  if (!lite_) return done(NotLiteError());
  Status valid = CheckRanges("SuspendLite", {{"time (ms)", time.count(), 0, kTimeoutMax.count()}});
  if (valid.ok()) valid = CheckReceipts({&message, 1});
  if (!valid.ok()) return done(valid);
  OnLoop(std::move(done), [this, qualified = Qualified(message), time](Completion<ReceivedMessage> then) {
    pop_client_.Suspend(qualified, time, std::move(then));
  });
}

void SimpleConsumerCore::OnConnectionClosed(const Endpoint& broker) {
  if (lite_) lite_->OnConnectionClosed(broker);
}

void SimpleConsumerCore::OnMasterChanged() {
  if (lite_) lite_->Sync();
}

void SimpleConsumerCore::OnLiteTopicRevoked(const std::string& lite_topic) {
  if (lite_) lite_->OnRevoked(lite_topic);
}

void SimpleConsumerCore::ComputeAssignment(const std::string& topic, Completion<QueueAssignment> done) {
  SetSourcesFromRoute(*member_.instance().routes().Find(topic));
  done(QueueAssignment{});
}

void SimpleConsumerCore::Describe(proto::ConsumerRunningInfo& info) {
  info.properties["PROP_CONSUME_TYPE"] = "CONSUME_POP";
  info.properties["PROP_CONSUMEORDERLY"] = StrCat(options_.fifo);
  receiver_.Describe(info);
}

void SimpleConsumerCore::Shutdown(Duration drain, Completion<Done> done) {
  const auto leave = [weak = weak_from_this()](const Result<Done>& drained) {
    const auto self = weak.lock();
    if (!self) return;
    self->member_.Close([&member = self->member_, outcome = drained.status()] { member.Leave(outcome); });
  };
  const auto begin = [this, drain, leave] {
    receiver_.FailCalls(member_.CheckOpen());
    GatherBackgroundAcks();
    if (lite_) lite_->Close();
    pop_client_.Drain(drain, leave);
  };
  member_.Stop(begin, std::move(done));
}

}  // namespace orbitmq::client
