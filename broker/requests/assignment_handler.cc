// SPDX-License-Identifier: Apache-2.0
#include "broker/requests/assignment_handler.h"

#include <algorithm>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "common/base/strings.h"
#include "common/message/allocation.h"
#include "common/message/limits.h"
#include "common/message/names.h"
#include "common/message/sys_flag.h"
#include "remoting/rpc/replies.h"
#include "store/queue/light_queues.h"

namespace orbitmq::broker {
namespace {

// The members of a group query at about the same time. They share one cached route, and the next round
// fetches a fresh one.
constexpr Duration kAssignmentRouteAge = std::chrono::seconds(1);

std::vector<MessageQueue> ReadableQueues(const std::string& topic, const proto::TopicRouteData& route) {
  std::vector<MessageQueue> queues;
  for (const proto::QueueData& broker : route.queue_datas) {
    if (!perm::Readable(broker.perm)) continue;
    const int32_t count = std::min(broker.read_queue_nums, limits::kQueuesPerTopicMax);
    for (int32_t id = 0; id < count; ++id) queues.push_back({topic, broker.broker_name, id});
  }
  std::sort(queues.begin(), queues.end());
  return queues;
}

struct QueueAllocation {
  AllocationStrategy strategy;
  std::vector<MessageQueue> queues;  // Sorted.
  std::vector<std::string> members;  // Sorted.

  std::vector<MessageQueue> QueuesToPull(std::string_view member) const {
    return Allocate(strategy, queues, members, member);
  }

  // A member pops from its own queues and those of the next `neighbours` members, so that a hung member does
  // not stall any queue. This must match Apache's algorithm, because members may query both kinds of broker.
  std::vector<MessageQueue> QueuesToPop(std::string_view member, int32_t neighbours) const {
    std::set<MessageQueue> popped;
    const auto position = static_cast<size_t>(std::ranges::find(members, member) - members.begin());
    if (neighbours <= 0 || static_cast<size_t>(neighbours) + 1 >= members.size()) {
      // Queue id -1 means all queues of a broker.
      for (const MessageQueue& queue : queues) popped.insert({queue.topic, queue.broker_name, -1});
    } else if (position == members.size() || queues.empty()) {
      return {};
    } else if (members.size() > queues.size()) {
      return {queues[position % queues.size()]};
    } else {
      for (size_t i = position; i <= position + static_cast<size_t>(neighbours); ++i) {
        for (MessageQueue& queue : QueuesToPull(members[i % members.size()])) popped.insert(std::move(queue));
      }
    }
    return {popped.begin(), popped.end()};
  }
};

// A success response without a list makes the client keep its current queues.
net::Response KeepAssignment(std::string why) {
  net::Response response = net::BodyResponse(proto::EncodeBody(proto::QueryAssignmentResponseBody{}));
  response.remark = std::move(why);
  return response;
}

}  // namespace

void AssignmentHandler::Query(net::ServerRequest request) {
  auto query = BodyOrReply<proto::QueryAssignmentRequestBody>(request);
  if (!query) return;
  if (const auto options = deps_.options.Get();
      options->HasLightQueues() && store::IsValidLmqName(query->topic)) {
    // Light message queues are not registered with the NameServers.
    proto::TopicRouteData lmq_route;
    lmq_route.queue_datas.push_back(
        {.broker_name = options->broker_name, .perm = perm::kRead, .read_queue_nums = 1});
    return request.Reply(BuildResponse(*query, lmq_route));
  }
  if (const Status valid = CheckTopicName(query->topic); !valid.ok()) {
    return ReplyError(request, proto::ResponseCode::kInvalidParameter, std::string(valid.text()));
  }
  std::string topic = query->topic;
  auto on_route = [this, body = *std::move(query),
                   request = std::move(request)](Result<RouteRef> route) mutable {
    if (!route.ok()) return request.Reply(KeepAssignment(std::string(route.status().text())));
    deps_.worker.Post([this, posted_body = std::move(body), waiting = std::move(request),
                       posted_route = *std::move(route)]() mutable {
      waiting.Reply(BuildResponse(posted_body, posted_route->route));
    });
  };
  deps_.routes.Find(std::move(topic), kAssignmentRouteAge, std::move(on_route));
}

RequestModes::Entry AssignmentHandler::ModeOf(const proto::QueryAssignmentRequestBody& query) const {
  // Messages that were sent back before the group began to pop are still pulled.
  if (IsRetryTopic(query.topic)) return {};
  if (auto set = deps_.groups.modes().Find(query.topic, query.consumer_group)) return *std::move(set);
  const auto options = deps_.options.Get();
  if (options->default_message_request_mode == ConsumeMode::kPull) return {};
  return {.mode = proto::MessageRequestMode::kPop,
          .pop_share_queue_num = options->default_pop_share_queue_num};
}

net::Response AssignmentHandler::BuildResponse(const proto::QueryAssignmentRequestBody& query,
                                               const proto::TopicRouteData& route) const {
  if (route.queue_datas.empty()) return KeepAssignment(StrCat("no broker has topic ", query.topic));
  const RequestModes::Entry mode = ModeOf(query);
  std::vector<MessageQueue> queues = ReadableQueues(query.topic, route);
  if (query.message_model == proto::MessageModel::kClustering &&
      deps_.options.Get()->server_load_balancer_enable) {
    const auto strategy = AllocationStrategyNamed(query.strategy_name);
    if (!strategy) {
      return net::ErrorResponse(
          proto::ResponseCode::kInvalidParameter,
          StrCat("broker-side assignment does not support the strategy '", Printable(query.strategy_name),
                 "'; use AVG, AVG_BY_CIRCLE or CONSISTENT_HASH"));
    }
    QueueAllocation allocation{*strategy, std::move(queues), deps_.clients.ClientIds(query.consumer_group)};
    if (allocation.members.empty()) return KeepAssignment("no member of the group has sent a heartbeat");
    std::sort(allocation.members.begin(), allocation.members.end());
    queues = mode.mode == proto::MessageRequestMode::kPop
                 ? allocation.QueuesToPop(query.client_id, mode.pop_share_queue_num)
                 : allocation.QueuesToPull(query.client_id);
  }
  proto::QueryAssignmentResponseBody body;
  auto& assignments = body.message_queue_assignments.emplace();
  for (MessageQueue& queue : queues) assignments.push_back({std::move(queue), *mode.mode});
  if (const GroupRef group = deps_.groups.Find(query.consumer_group);
      group != nullptr && mode.mode == proto::MessageRequestMode::kPop) {
    body.orbitmq_retry_max_times = group->retry_max_times;
    body.orbitmq_retry_policy = group->group_retry_policy;
  }
  return net::BodyResponse(proto::EncodeBody(body));
}

}  // namespace orbitmq::broker
