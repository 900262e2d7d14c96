// SPDX-License-Identifier: Apache-2.0
#include "client/c/queue_puller.h"

#include <algorithm>
#include <utility>

#include "client/message/received_rep.h"
#include "client/pull/pull_consumer_core.h"
#include "client/runtime/blocking_wait.h"
#include "client/runtime/process_context.h"
#include "common/base/strings.h"
#include "common/filter/message_filter.h"
#include "common/message/sys_flag.h"

namespace orbitmq::client::c {
namespace {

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

}  // namespace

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
    : context_(std::move(context)), core_(std::move(core)) {}

QueuePuller::~QueuePuller() { DestroyHandle(std::move(context_), std::move(core_)); }

Result<std::vector<MessageQueue>> QueuePuller::Queues(const std::string& topic) {
  const auto call = [&](auto done) { core_->Queues(core_->name_space().Qualify(topic), std::move(done)); };
  auto queues = BlockingCall<std::vector<MessageQueue>>(context_, call);
  return queues.ok() ? core_->name_space().Strip(*std::move(queues)) : queues;
}

Result<PulledMessages> QueuePuller::Pull(const PullRequest& request) {
  const Namespace& name_space = core_->name_space();
  const MessageQueue queue = name_space.Qualify(request.queue);
  const auto subscription = ParseSubscription({.topic = queue.topic, .expression = request.tags});
  if (!subscription.ok()) return subscription.status();
  const auto filter = NewFilter(*subscription);
  if (!filter.ok()) return filter.status();
  const auto queues = Queues(request.queue.topic);
  if (!queues.ok()) return queues.status();
  if (std::ranges::find(*queues, name_space.Strip(queue)) == queues->end()) {
    return Status(StatusCode::kNotFound,
                  StrCat("there is no readable queue ", Printable(QueueToString(request.queue))));
  }
  proto::PullMessageRequestHeader header;
  header.consumer_group = core_->options().group;
  header.topic = queue.topic;
  header.queue_id = queue.queue_id;
  header.queue_offset = request.offset;
  header.max_msg_nums = request.count;
  header.sys_flag = pull_flag::kSubscription;
  header.subscription = subscription->sub_string;
  header.expression_type = subscription->expression_type;
  header.rpc.bname = queue.broker_name;
  const auto reply = Send(queue, std::move(header));
  if (!reply.ok()) return reply.status();
  PulledMessages out{.status = reply->status,
                     .next_offset = reply->header.next_begin_offset,
                     .range = {reply->header.min_offset, reply->header.max_offset},
                     .messages = {}};
  if (reply->status != net::PullStatus::kFound) return out;
  const PulledRecords records = DecodePulled(reply->body, queue, reply->header.offset_delta.value_or(0));
  auto pulled = KeepReadable(records, filter->get(), request, std::move(out));
  if (pulled.ok()) StripNamespace(name_space, pulled->messages);
  return pulled;
}

// The caller blocks until the task has finished, and the instance stays open until the destructor runs.
Result<net::PullReply> QueuePuller::Send(const MessageQueue& queue, proto::PullMessageRequestHeader header) {
  ClientInstance& instance = core_->instance();
  BlockingWait<net::PullReply> wait;
  instance.loop().Post([&instance, queue, header = std::move(header), done = wait.done()]() mutable {
    const auto broker = instance.routes().FindReplica(queue.broker_name, kMasterId);
    if (!broker)
      return done(
          Status(StatusCode::kUnavailable, StrCat("broker '", queue.broker_name, "' has no address")));
    instance.broker().Pull(broker->endpoint, header, instance.options().request_timeout,
                           [&instance, topic = queue.topic, endpoint = broker->endpoint,
                            done = std::move(done)](Result<net::PullReply> reply) mutable {
                             if (!reply.ok())
                               instance.RefreshRoute({.topic = topic, .failed_broker = endpoint});
                             done(std::move(reply));
                           });
  });
  return wait.Wait();
}

}  // namespace orbitmq::client::c
