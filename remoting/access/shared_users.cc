// SPDX-License-Identifier: Apache-2.0
#include "remoting/access/shared_users.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "common/base/reason.h"
#include "common/base/strings.h"
#include "remoting/access/limits.h"
#include "remoting/protocol/codes.h"
#include "remoting/protocol/header_codec.h"
#include "remoting/rpc/format_levels.h"

namespace orbitmq::net {
namespace {

constexpr Duration kListPollTimeout = kTablePollHoldMax + std::chrono::seconds(3);
constexpr Duration kListPollRetryDelay = std::chrono::milliseconds(200);
constexpr Duration kControllerConnectTimeout = std::chrono::seconds(1);
constexpr Duration kFirstCopiesWaitMax = std::chrono::seconds(2);
constexpr Duration kNoLeaderWarningDelay = std::chrono::seconds(10);

Result<proto::ClusterList> ClusterListOf(const Result<proto::Command>& reply) {
  if (!reply.ok()) return reply.status();
  if (reply->code == proto::ResponseCode::kRequestCodeNotSupported)
    return Status(StatusCode::kNotSupported,
                  "it is not an OrbitMQ controller; correct or remove controllerAddr");
  if (Status rejected = proto::StatusFromResponse(*reply); !rejected.ok()) return rejected;
  return proto::DecodeBody<proto::ClusterList>(reply->JoinedBody().view());
}

}  // namespace

class SharedUsers::Copy final : public TableCopy {
 public:
  Copy(SharedUsers& owner, const std::string& cluster)
      : owner_(owner),
        follower_({owner.env_,
                   *owner.executor_,
                   *owner.rpc_,
                   *this,
                   {cluster, std::string(proto::kUsersTable)},
                   &owner.key_,
                   owner.server_}) {}

  TableFollower& follower() { return follower_; }
  const std::shared_ptr<const Users>& users() const { return users_; }

  proto::RevisionHistory history() const override { return table_.history; }
  bool joined() const override { return users_ != nullptr; }
  proto::TableEntries Export() const override { return table_.entries; }

  Status Import(const proto::ClusterTable& table) override {
    Users imported;
    for (const auto& [name, json] : table.entries) {
      auto user = DecodeUser(json);
      if (!user.ok()) return user.status().Annotate(Printable(name));
      imported[name] = *std::move(user);
    }
    table_ = table;
    users_ = std::make_shared<const Users>(std::move(imported));
    owner_.Publish();
    return {};
  }

 private:
  SharedUsers& owner_;
  proto::ClusterTable table_;
  std::shared_ptr<const Users> users_;
  TableFollower follower_;  // Its constructor reads the members above.
};

SharedUsers::SharedUsers(Env& env, const AccessOptions& options, Source source)
    : env_(env),
      key_(*options.cluster_key),
      server_(std::move(source.server)),
      executor_(env.NewExecutor({"users", ExecutorKind::kIo})),
      rpc_(RpcClient::New(env,
                          {.connect_timeout = kControllerConnectTimeout,
                           .backoff_max = kListPollRetryDelay,
                           .tls = std::move(source.tls),
                           .sign = WithSenderLevels(env.identity().release, nullptr,
                                                    [this](proto::Command& request) { key_.Sign(request); })},
                          *executor_)),
      leader_seen_at_(env.clock().Monotonic()) {
  for (const Endpoint& address : source.controllers) controllers_.push_back({address});
}

SharedUsers::~SharedUsers() { executor_->Stop(); }

void SharedUsers::Start() {
  executor_->Post([this] {
    for (Controller& controller : controllers_) Poll(controller);
  });
}

void SharedUsers::AwaitCopies() { (void)startup_.get_future().wait_for(kFirstCopiesWaitMax); }

void SharedUsers::Poll(Controller& controller) {
  proto::Command request;
  request.code = proto::RequestCode::kPollClusterList;
  if (controller.response && controller.response->ok())
    request.body.emplace_back(proto::EncodeBody(**controller.response));
  rpc_->Call(controller.address, std::move(request), kListPollTimeout,
             lifetime_.GuardOn(*executor_, [this, &controller](const Result<proto::Command>& reply) {
               OnResponse(controller, reply);
             }));
}

void SharedUsers::OnResponse(Controller& controller, const Result<proto::Command>& reply) {
  CHECK_ON(*executor_);
  const Status status = controller.response.emplace(ClusterListOf(reply)).status();
  if (FindLeader() == &controller) Follow(controller);
  Publish();
  if (status.ok()) return Poll(controller);
  const MonoTime now = env_.clock().Monotonic();
  if (now - leader_seen_at_ > kNoLeaderWarningDelay && warning_throttle_.Allows(env_.clock())) {
    env_.log().Warn("cannot get the users from a controller; using the last copies, if any",
                    {{"controller", controller.address.ToString()}, {"error", status.text()}});
  }
  // After a partition, TCP could take minutes to use the old connection again.
  if (reply.status().code() == StatusCode::kUnknown) rpc_->CloseConnection(controller.address);
  controller.retry = executor_->PostAt(now + kListPollRetryDelay, [this, &controller] { Poll(controller); });
}

// Earlier responses do not count, because reset controllers start with low terms again.
const SharedUsers::Controller* SharedUsers::FindLeader() const {
  const auto term_of = [](const Controller& controller) {
    return controller.response && controller.response->ok() ? (*controller.response)->leader_term : 0;
  };
  const auto newest = std::ranges::max_element(controllers_, {}, term_of);
  return term_of(*newest) > 0 ? &*newest : nullptr;
}

void SharedUsers::Follow(const Controller& leader) {
  const proto::ClusterList& list = **leader.response;
  leader_seen_at_ = env_.clock().Monotonic();
  list_ = list;
  if (std::exchange(followed_, &leader) != &leader) {
    for (const auto& [cluster, copy] : copies_) copy->follower().SetLeader(leader.address);
  }
  for (const std::string& cluster : list.with_groups) {
    if (copies_.contains(cluster) || copies_.size() >= limits::kFollowedClustersMax) continue;
    const auto& copy = copies_[cluster] = std::make_unique<Copy>(*this, cluster);
    copy->follower().SetLeader(leader.address);
  }
}

void SharedUsers::Publish() {
  View next{.list = list_};
  // Unlike an outage, this does not pass, so the copies would keep revoked users valid for good.
  const bool too_old = std::ranges::any_of(controllers_, [](const Controller& controller) {
    return controller.response && controller.response->status().reason() == Reason::kReleaseTooOld;
  });
  for (const auto& [cluster, copy] : copies_)
    next.clusters[cluster] = {&copy->follower(), too_old ? nullptr : copy->users()};
  view_.Set(std::move(next));
  if (started_up_ || AwaitsCopies()) return;
  started_up_ = true;
  startup_.set_value();
}

bool SharedUsers::AwaitsCopies() const {
  if (list_) {
    return std::ranges::any_of(copies_, [this](const auto& entry) {
      return list_->with_users.contains(entry.first) && !entry.second->joined();
    });
  }
  return std::ranges::any_of(controllers_,
                             [](const Controller& controller) { return !controller.response; }) ||
         std::ranges::all_of(controllers_,
                             [](const Controller& controller) { return controller.response->ok(); });
}

}  // namespace orbitmq::net
