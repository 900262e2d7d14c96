// SPDX-License-Identifier: Apache-2.0
#include "broker/grpc/master_watches.h"

#include <algorithm>
#include <chrono>
#include <functional>
#include <utility>

#include "broker/grpc/client_session.h"
#include "broker/grpc/grpc_errors.h"
#include "broker/grpc/limits.h"
#include "remoting/protocol/bodies/topics/lite_topics.h"
#include "remoting/protocol/codes.h"
#include "remoting/protocol/header_codec.h"
#include "remoting/protocol/headers/grpc_endpoint.h"

namespace orbitmq::broker::grpc {
namespace {

constexpr Duration kWatchIdleTimeout = std::chrono::seconds(30);
constexpr Duration kWatchRetryDelay = std::chrono::milliseconds(500);
// A master can keep announcing messages that it cannot read. Each empty pop therefore adds a millisecond's
// pause.
constexpr int kEmptyPopsMax = 100;

}  // namespace

void MasterWatches::Watch::RecordPop(const Status& outcome) {
  const bool empty = ToClientStatus(outcome).code == pb::Code::kMessageNotFound;
  worth_a_pop = outcome.ok();
  error = empty ? Status() : outcome;
  empty_pops = empty ? std::min(empty_pops + 1, kEmptyPopsMax) : 0;
}

bool MasterWatches::full() const { return watches_.size() >= limits::kGrpcWatchesPerClientMax; }

std::shared_ptr<MasterWatches::Watch> MasterWatches::Find(const TopicMaster& master, const std::string& group,
                                                          const SubscriptionData& subscription) {
  std::shared_ptr<Watch>& watch =
      watches_[StrCat(master.address.ToString(), ' ', group, ' ', subscription.topic, ' ',
                      std::hash<std::string>()(subscription.sub_string))];
  if (watch == nullptr) watch = std::make_shared<Watch>();
  watch->used_at = session_.now();
  if (watch->worth_a_pop || watch->parked) return watch;
  watch->parked = true;
  session_.Run(Park(watch, master, group, subscription));
  return watch;
}

Async<Done> MasterWatches::Park(std::shared_ptr<Watch> watch, TopicMaster master, std::string group,
                                SubscriptionData subscription) {
  const bool probing = !watch->error.ok();
  const Duration pause = probing ? kWatchRetryDelay : Duration(Millis(watch->empty_pops - 1));
  if (pause > Duration::zero()) (void)co_await SleepUntil(session_.io(), session_.now() + pause);
  auto find_group = session_.cluster().FindConsumerGroup(subscription.topic, master, group);
  const Result<GroupRef> config = co_await find_group;
  const Millis wait(probing ? 0 : limits::kGrpcLongPollMsMax);
  const proto::NotificationRequestHeader header{.consumer_group = group,
                                                .topic = subscription.topic,
                                                .poll_time = wait.count(),
                                                .born_time = session_.context().env.clock().WallMillis(),
                                                .order = config.ok() && (*config)->consume_message_orderly,
                                                .exp_type = subscription.expression_type,
                                                .exp = subscription.sub_string};
  proto::Command request = proto::MakeRequest(proto::RequestCode::kNotification, header);
  request.ext.Set(proto::kWakeOneKey, "true");
  if (config.ok() && proto::LiteSettingsOf(**config))
    request.ext.Set(proto::kLiteClientKey, session_.leases().client_id());
  const MonoTime parked_at = session_.now();
  auto call =
      session_.Call(subscription.topic, master, std::move(request), wait + ClientSession::kBackgroundTimeout);
  const Result<proto::Command> reply = co_await call;
  if (session_.now() - parked_at > Millis(kEmptyPopsMax)) watch->empty_pops = 0;
  watch->parked = false;
  watch->error = reply.status();
  // Also after a timeout, because only a pop gives the group an offset in a new queue.
  watch->worth_a_pop = reply.ok();
  WakeReceives();
  co_return Done{};
}

void MasterWatches::AwaitChange(MonoTime until, Completion<Done> done) {
  waiters_.push_back(std::move(done));
  if (until >= wake_at_) return;
  wake_at_ = until;
  timer_ = session_.io().PostAt(until, [this] {
    wake_at_ = kNever;
    WakeReceives();
  });
}

void MasterWatches::WakeReceives() {
  for (Completion<Done>& done : std::exchange(waiters_, {})) done(Done{});
}

void MasterWatches::Prune() {
  std::erase_if(watches_, [this](const auto& entry) {
    return session_.now() - entry.second->used_at > kWatchIdleTimeout;
  });
}

}  // namespace orbitmq::broker::grpc
