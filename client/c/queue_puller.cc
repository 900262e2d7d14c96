// SPDX-License-Identifier: Apache-2.0
#include "client/c/queue_puller.h"

#include <algorithm>
#include <limits>
#include <map>
#include <utility>

#include "client/c/boundary.h"
#include "client/message/received_rep.h"
#include "client/pull/pull_consumer_core.h"
#include "client/runtime/blocking_wait.h"
#include "client/runtime/process_context.h"
#include "common/base/strings.h"
#include "common/filter/message_filter.h"
#include "common/message/sys_flag.h"

namespace orbitmq::client::c {
namespace {

// The timeouts of rocketmq-client-cpp. Apache's broker can answer a parked pull 5 s late.
constexpr Millis kSinglePullTimeout(10000);
constexpr Millis kOffsetCallTimeout(5000);

auto SubscriptionOf(const PullRequest& request) {
  return ParseSubscription({.topic = request.queue.topic, .expression = request.tags});
}

// Keeps the messages that match the filter, up to the first one that cannot be read. That one fails the next
// pull.
Result<PulledMessages> KeepReadable(const PulledRecords& records, const MessageFilter* filter,
                                    const PullRequest& request, PulledMessages out) {
  Status error = records.status;
  int64_t next_offset = request.offset;
  for (const ReceivedMessage& message : records.messages) {
    // A batch that is stored as one record can begin before the requested offset.
    if (message.queue_offset() < request.offset) continue;
    // Brokers compare only the hashes of tags.
    if (filter == nullptr || filter->MatchesProperties(ReceivedRep::Of(message).view.properties)) {
      const auto plain = DecompressMessage(message);
      if (!plain.ok()) {
        error = plain.status();
        next_offset = message.queue_offset();
        break;
      }
      out.messages.push_back(*plain);
    }
    next_offset = message.queue_offset() + 1;
  }
  if (!error.ok() && next_offset == request.offset) {
    return error.Annotate(
        StrCat("cannot read the message at offset ", next_offset, "; pull the next offset to skip it"));
  }
  if (!error.ok()) out.next_offset = next_offset;
  if (out.messages.empty()) out.status = net::PullStatus::kNoMatchedMessage;
  return out;
}

// Decompresses bodies, so it must not run on the loop.
Result<PulledMessages> DecodeReply(const Namespace& name_space, const PullRequest& request,
                                   const Result<net::PullReply>& reply) {
  if (!reply.ok()) return reply.status();
  PulledMessages out{.status = reply->status,
                     .next_offset = reply->header.next_begin_offset,
                     .range = {reply->header.min_offset, reply->header.max_offset},
                     .messages = {}};
  if (reply->status != net::PullStatus::kFound) return out;
  const auto filter = NewFilter(*SubscriptionOf(request));
  if (!filter.ok()) return filter.status();
  const PulledRecords records =
      DecodePulled(reply->body, name_space.Qualify(request.queue), reply->header.offset_delta.value_or(0));
  auto pulled = KeepReadable(records, filter->get(), request, std::move(out));
  if (pulled.ok()) StripNamespace(name_space, pulled->messages);
  return pulled;
}

// A request about one queue, and the method of BrokerStub that sends it.
template <class Header, class Reply>
struct QueueCall {
  void (net::BrokerStub::*method)(const Endpoint&, const Header&, Duration, Completion<Reply>);
  MessageQueue queue;  // In the application's form.
  Header header{};     // CallBroker adds the group and the queue.
  Millis timeout = kOffsetCallTimeout;
};

// Finds the queue's broker and sends the request. May be called on any thread.
template <class Header, class Reply>
void CallBroker(PullConsumerCore& core, QueueCall<Header, Reply> call, Completion<Reply> done) {
  call.queue = core.name_space().Qualify(call.queue);
  call.header.consumer_group = core.options().group;
  call.header.topic = call.queue.topic;
  call.header.queue_id = call.queue.queue_id;
  call.header.rpc.bname = call.queue.broker_name;
  // The lookup succeeds only while the consumer runs, and then its instance is open.
  core.Queues(call.queue.topic, [&instance = core.instance(), call,
                                 done = std::move(done)](Result<std::vector<MessageQueue>> queues) mutable {
    if (!queues.ok()) return done(queues.status());
    const auto broker = instance.routes().FindReplica(call.queue.broker_name, kMasterId);
    if (!broker || std::find(queues->begin(), queues->end(), call.queue) == queues->end())
      return done(Status(StatusCode::kNotFound,
                         StrCat("there is no readable queue ", Printable(QueueToString(call.queue)))));
    auto on_reply = [weak = instance.weak_from_this(),
                     refresh = RouteLookup{.topic = call.queue.topic, .failed_broker = broker->endpoint},
                     finish = std::move(done)](Result<Reply> reply) mutable {
      if (const auto alive = weak.lock(); !reply.ok() && alive && !alive->closed())
        alive->RefreshRoute(refresh);
      finish(std::move(reply));
    };
    (instance.broker().*call.method)(broker->endpoint, call.header, call.timeout, std::move(on_reply));
  });
}

}  // namespace

// The pulls in progress. Other clients may share their connections, so a shutdown does not end them by
// itself.
//
// Threads: thread-safe.
class QueuePuller::PendingPulls final {
 public:
  // Returns the id for Complete. After Cancel, fails `done` and returns nullopt.
  std::optional<uint64_t> Add(Completion<net::PullReply> done) {
    {
      const MutexLock lock(mutex_);
      if (!cancelled_) return waiting_.emplace(next_id_++, std::move(done)).first->first;
    }
    done(CancelledError());
    return std::nullopt;
  }

  void Complete(uint64_t id, Result<net::PullReply> reply) {
    Waiting::node_type entry;
    {
      const MutexLock lock(mutex_);
      entry = waiting_.extract(id);
    }
    if (entry) entry.mapped()(std::move(reply));
  }

  void Cancel() {
    Waiting all;
    {
      const MutexLock lock(mutex_);
      cancelled_ = true;
      all.swap(waiting_);
    }
    for (auto& [id, done] : all) done(CancelledError());
  }

 private:
  using Waiting = std::map<uint64_t, Completion<net::PullReply>>;
  static Status CancelledError() { return {StatusCode::kCancelled, "the consumer was shut down"}; }

  Mutex mutex_;
  Waiting waiting_ ORBITMQ_GUARDED_BY(mutex_);
  uint64_t next_id_ ORBITMQ_GUARDED_BY(mutex_) = 0;
  bool cancelled_ ORBITMQ_GUARDED_BY(mutex_) = false;
};

Status PullRequest::Check() const {
  if (Status valid = CheckArgument("offset", offset, 0, std::numeric_limits<int64_t>::max()); !valid.ok())
    return valid;
  if (Status valid = CheckArgument("count", count, 1, std::numeric_limits<int>::max()); !valid.ok())
    return valid;
  return SubscriptionOf(*this).status();
}

Result<std::shared_ptr<QueuePuller>> QueuePuller::Start(PullConsumerOptions options) {
  const auto context = ProcessContext::GetOrCreate();
  if (!context.ok()) return context.status();
  (*context)->SetDefaultLog(options.client);
  const auto core = PullConsumerCore::Start((*context)->runtime(), options);
  if (!core.ok()) return core.status();
  auto puller = std::make_shared<QueuePuller>(*context, *core);
  // An explicit assignment keeps the consumer out of the group.
  BlockingWait<Done> assigned;
  (*core)->Assign({}, {}, assigned.done());
  if (const auto done = assigned.Wait(); !done.ok()) return done.status();
  return puller;
}

QueuePuller::QueuePuller(std::shared_ptr<ProcessContext> context, std::shared_ptr<PullConsumerCore> core)
    : context_(std::move(context)), core_(std::move(core)), pending_(std::make_shared<PendingPulls>()) {}

QueuePuller::~QueuePuller() {
  if (!context_->inherited()) pending_->Cancel();
  DestroyHandle(std::move(context_), std::move(core_));
}

Result<std::vector<MessageQueue>> QueuePuller::Queues(const std::string& topic) {
  const auto call = [&](auto done) { core_->Queues(core_->name_space().Qualify(topic), std::move(done)); };
  auto queues = BlockingCall<std::vector<MessageQueue>>(context_, call);
  return queues.ok() ? core_->name_space().Strip(*std::move(queues)) : queues;
}

Result<PulledMessages> QueuePuller::Pull(const PullRequest& request) {
  const auto send = [&](auto done) { SendPull(request, std::move(done)); };
  return DecodeReply(name_space(), request, BlockingCall<net::PullReply>(context_, send));
}

void QueuePuller::PullAsync(const PullRequest& request, Function<void(Result<PulledMessages>)> callback) {
  const auto decode = [names = name_space(), request, callback](const Result<net::PullReply>& reply) {
    callback(DecodeReply(names, request, reply));
  };
  if (auto done = BeginAsyncCall<net::PullReply>(context_, core_, decode)) SendPull(request, std::move(done));
}

void QueuePuller::SendPull(const PullRequest& request, Completion<net::PullReply> done) {
  const auto subscription = SubscriptionOf(request);
  if (!subscription.ok()) return done(subscription.status());
  const auto id = pending_->Add(std::move(done));
  if (!id) return;
  QueueCall<proto::PullMessageRequestHeader, net::PullReply> call{
      .method = &net::BrokerStub::Pull, .queue = request.queue, .timeout = request.wait + kSinglePullTimeout};
  call.header.queue_offset = request.offset;
  call.header.max_msg_nums = request.count;
  call.header.sys_flag = pull_flag::kSubscription | (request.wait > Millis(0) ? pull_flag::kSuspend : 0);
  call.header.suspend_timeout_millis = request.wait.count();
  call.header.subscription = subscription->sub_string;
  call.header.expression_type = subscription->expression_type;
  Completion<net::PullReply> complete = [pending = pending_, id](Result<net::PullReply> reply) {
    pending->Complete(*id, std::move(reply));
  };
  CallBroker(*core_, std::move(call), std::move(complete));
}

Result<std::optional<int64_t>> QueuePuller::Committed(const MessageQueue& queue) {
  using Offset = std::optional<int64_t>;
  const QueueCall<proto::QueryConsumerOffsetRequestHeader, Offset> call{&net::BrokerStub::QueryConsumerOffset,
                                                                        queue};
  return BlockingCall<Offset>(context_,
                              [&](Completion<Offset> done) { CallBroker(*core_, call, std::move(done)); });
}

Status QueuePuller::Commit(const MessageQueue& queue, int64_t offset) {
  if (Status valid = CheckArgument("offset", offset, 0, std::numeric_limits<int64_t>::max()); !valid.ok())
    return valid;
  QueueCall<proto::UpdateConsumerOffsetRequestHeader, Done> call{&net::BrokerStub::UpdateConsumerOffset,
                                                                 queue};
  call.header.commit_offset = offset;
  call.header.orbitmq_within_queue = true;
  const auto send = [&](Completion<Done> done) { CallBroker(*core_, call, std::move(done)); };
  return BlockingCall<Done>(context_, send).status();
}

void QueuePuller::Stop() {
  if (context_->inherited()) return;
  pending_->Cancel();
  if (!core_->OnOwnThread()) core_->JoinThreads();
}

void QueuePuller::LogFailure(std::string_view message, const Status& error) {
  if (context_->inherited() || error.code() == StatusCode::kCancelled) return;
  core_->log().Warn(message, {{"group", core_->options().group}, {"error", error.text()}});
}

const Namespace& QueuePuller::name_space() const { return core_->name_space(); }

}  // namespace orbitmq::client::c
