// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/actions/redelivery.h"

#include <algorithm>
#include <map>
#include <optional>
#include <span>
#include <utility>

#include "common/base/strings.h"
#include "common/message/names.h"
#include "remoting/protocol/bodies/groups/pop_codec.h"
#include "remoting/protocol/bodies/topics/lite_topics.h"
#include "remoting/protocol/codes.h"
#include "remoting/protocol/header_codec.h"
#include "tools/admin/client/extension_call.h"

namespace orbitmq::tools {
namespace {

// The rate limit is enforced in this many steps per second, so that a low rate causes no bursts.
constexpr int64_t kResendStepsPerSecond = 10;

const char* ResendFeatureName(const ResendOptions& options) {
  return options.discard ? "discarding dead letters" : "resending dead letters";
}

// If the group cannot be looked up, the broker still rejects each message.
Status RejectLiteGroup(Cluster& cluster, const Endpoint& broker, const std::string& group) {
  const auto config = cluster.admin().Call(&net::AdminStub::FindGroup, broker, group);
  const auto lite = config.ok() && *config ? proto::LiteSettingsOf(**config) : std::nullopt;
  if (!lite) return {};
  return {StatusCode::kFailedPrecondition,
          StrCat("cannot resend, because a lite group reads no retry topic; "
                 "export the messages with mqadmin deadLetters -g ",
                 ShellWord(group), " --json, and send them with mqadmin produce -t ", ShellWord(lite->parent),
                 " -l LITE_TOPIC")};
}

Status PlanResendOfQueue(Cluster& cluster, DeadLetterQueue queue, ResendPlan& plan) {
  if (!queue.has_master) {
    return {StatusCode::kUnavailable,
            StrCat(queue.broker_name, " has no master, so its dead letters cannot be ",
                   plan.options.discard ? "discarded" : "resent", " now")};
  }
  std::optional<int64_t> first;
  int64_t last = 0;
  int64_t selected = 0;
  int64_t to_resend = 0;
  int64_t discarded = 0;
  bool supported = true;
  const auto scanned = ScanDeadLetters(cluster, queue, plan.options.selection, [&](const auto& page) {
    for (const DeadLetter& message : page) {
      last = message.view.queue_offset.value;
      first = first.value_or(last);
      ++selected;
      if (NeedsResend(message, plan.options)) {
        ++to_resend;
      } else if (message.discarded_ms > 0) {
        ++discarded;
      }
      plan.ids_not_found.erase(message.id);
      plan.ids_not_found.erase(message.offset_id);
      supported = message.resent_ms.has_value();
    }
    return supported;
  });
  if (!scanned.ok()) return scanned.status();
  if (!supported) {
    return {StatusCode::kNotSupported, StrCat(queue.broker.ToString(), ": ", ResendFeatureName(plan.options),
                                              " needs a current OrbitMQ broker")};
  }
  if (!first) return {};
  queue.begin = *first;
  queue.end = last + 1;
  plan.queues.push_back(std::move(queue));
  plan.to_resend += to_resend;
  plan.already_resent += selected - to_resend - discarded;
  plan.already_discarded += discarded;
  return {};
}

class DeadLetterResender final {
 public:
  DeadLetterResender(Cluster& cluster, const ResendOptions& options, const ResendListener& on_result)
      : cluster_(cluster), options_(options), on_result_(on_result) {}

  Status ResendQueue(const DeadLetterQueue& queue) {
    Status status;
    const auto scanned = ScanDeadLetters(cluster_, queue, options_.selection, [&](const auto& page) {
      status = ResendPage(queue.broker, page);
      return status.ok();
    });
    return scanned.ok() ? status : scanned.status();
  }
  const ResendTotals& totals() const { return totals_; }

 private:
  Status ResendPage(const Endpoint& broker, const std::vector<DeadLetter>& page) {
    std::vector<const DeadLetter*> pending;
    for (const DeadLetter& message : page) {
      if (NeedsResend(message, options_)) {
        pending.push_back(&message);
      } else {
        Report(message,
               {.outcome = std::string(message.discarded_ms > 0 ? proto::resend_outcome::kAlreadyDiscarded
                                                                : proto::resend_outcome::kAlreadyResent)});
      }
    }
    const auto step = static_cast<size_t>(std::clamp<int64_t>(
        options_.discard ? INT64_MAX : options_.messages_per_second / kResendStepsPerSecond, 1,
        proto::kDeadLettersPerRequestMax));
    for (size_t at = 0; at < pending.size(); at += step) {
      const auto batch = std::span(pending).subspan(at, std::min(step, pending.size() - at));
      if (!options_.discard) WaitForRate(std::ssize(batch));
      if (cluster_.observer().Interrupted()) return InterruptedError();
      const auto results = Send(broker, batch);
      if (results.status().code() == StatusCode::kCancelled) return results.status();
      for (size_t i = 0; i < batch.size(); ++i) {
        Report(*batch[i], results.ok() ? (*results)[i] : ResultOfError(results.status()));
      }
      if (!results.ok()) return results.status();
    }
    return {};
  }

  static proto::ResendResult ResultOfError(const Status& error) {
    const bool rejected = error.code() == StatusCode::kPermissionDenied ||
                          error.code() == StatusCode::kNotSupported ||
                          error.wire_code() == proto::ResponseCode::kSubscriptionGroupNotExist;
    return {std::string(error.text()),
            std::string(rejected ? proto::resend_outcome::kFailed : proto::resend_outcome::kUnknown)};
  }

  // Time that was lost is not made up for.
  void WaitForRate(int64_t count) {
    const MonoTime now = cluster_.env().clock().Monotonic();
    if (next_send_ > now) cluster_.admin().Pause(next_send_ - now);
    next_send_ =
        std::max(next_send_, now) + Duration(std::chrono::seconds(count)) / options_.messages_per_second;
  }

  Result<std::vector<proto::ResendResult>> Send(const Endpoint& broker,
                                                std::span<const DeadLetter* const> batch) {
    const std::string& group = options_.selection.group;
    proto::ResendDeadLettersBody body;
    for (const DeadLetter* message : batch) {
      body.messages.push_back(
          {.log_offset = message->view.log_offset.value,
           .offset = message->view.queue_offset.value,
           .resent_time = std::max(message->resent_ms.value_or(0), message->discarded_ms)});
    }
    proto::Command request = proto::MakeRequest(
        options_.discard ? proto::RequestCode::kDiscardDeadLetters : proto::RequestCode::kResendDeadLetters,
        proto::DeadLettersRequestHeader{group, DlqTopic(group)});
    request.body.emplace_back(proto::EncodeBody(body));
    for (BrokerWait wait(cluster_, broker);;) {
      const auto reply = CallExtension(cluster_.admin(), broker, request, ResendFeatureName(options_));
      if (!reply.ok()) return reply.status();
      auto list = proto::DecodeBody<proto::ResendResultList>(reply->JoinedBody().view());
      if (!list.ok()) return list.status();
      if (list->results.size() == batch.size()) return std::move(list->results);
      if (list->waiting_for.empty())
        return Status(StatusCode::kCorrupt, StrCat(broker.ToString(), ": the response lacks results"));
      if (Status paused = wait.Pause(list->waiting_for); !paused.ok()) return paused;
    }
  }

  void Report(const DeadLetter& message, const proto::ResendResult& result) {
    if (result.outcome == proto::resend_outcome::kResent ||
        result.outcome == proto::resend_outcome::kDiscarded) {
      ++totals_.resent;
    } else if (result.outcome == proto::resend_outcome::kAlreadyResent) {
      ++totals_.already_resent;
    } else if (result.outcome == proto::resend_outcome::kAlreadyDiscarded) {
      ++totals_.already_discarded;
    } else {
      ++totals_.failed;
    }
    on_result_(message, result);
  }

  Cluster& cluster_;
  const ResendOptions& options_;
  const ResendListener& on_result_;
  ResendTotals totals_;
  MonoTime next_send_{};
};

}  // namespace

bool NeedsResend(const DeadLetter& message, const ResendOptions& options) {
  if (message.pending() || options.discard) return message.pending();
  if (message.discarded_ms == 0) return *message.resent_ms < options.again_before_ms;
  return !options.selection.ids.empty() && message.discarded_ms < options.again_before_ms;
}

Result<ResendPlan> PlanResend(Cluster& cluster, const ResendOptions& options) {
  auto queues = FindDeadLetterQueues(cluster, options.selection.group);
  if (!queues.ok()) return queues.status();
  ResendPlan plan{.options = options, .ids_not_found = options.selection.ids};
  for (DeadLetterQueue& queue : *queues) {
    const Status plain =
        options.discard ? Status() : RejectLiteGroup(cluster, queue.broker, options.selection.group);
    if (!plain.ok()) return plain;
    const Status planned = PlanResendOfQueue(cluster, std::move(queue), plan);
    if (planned.code() == StatusCode::kCancelled) return planned;
    if (!planned.ok()) cluster.observer().ReportServerFailure(planned);
  }
  return plan;
}

ResendTotals ApplyResend(Cluster& cluster, const ResendPlan& plan, const ResendListener& on_result) {
  DeadLetterResender resender(cluster, plan.options, on_result);
  for (const DeadLetterQueue& queue : plan.queues) {
    const Status status = cluster.Apply(plan.options.discard ? "discard dead letters" : "resend dead letters",
                                        queue.broker, [&] { return resender.ResendQueue(queue); });
    if (status.code() == StatusCode::kCancelled) {
      ResendTotals totals = resender.totals();
      totals.interrupted = true;
      return totals;
    }
    if (!status.ok()) cluster.observer().ReportServerFailure(status);
  }
  return resender.totals();
}

std::vector<ReleaseOutcome> ReleaseInFlightMessages(Cluster& cluster, const std::string& group,
                                                    const std::vector<HeldMessage>& messages) {
  std::map<std::pair<Endpoint, std::string>, std::vector<size_t>> by_broker_and_topic;
  for (size_t i = 0; i < messages.size(); ++i) {
    const std::string topic(proto::PoppedTopic(messages[i].delivery.topic, group));
    by_broker_and_topic[{messages[i].broker, topic}].push_back(i);
  }
  std::vector<ReleaseOutcome> outcomes(messages.size(), ReleaseOutcome::kUnknown);
  const auto release = [&](const Endpoint& broker, const std::string& topic,
                           const std::vector<size_t>& indexes) -> Status {
    proto::InFlightDeliveryList body;
    for (const size_t i : indexes) body.messages.push_back(messages[i].delivery);
    proto::Command request = proto::MakeRequest(proto::RequestCode::kReleaseInFlightMessages,
                                                proto::ReleaseInFlightRequestHeader{group, topic});
    request.body.emplace_back(proto::EncodeBody(body));
    const auto reply =
        CallExtension(cluster.admin(), broker, std::move(request), "releasing in-flight messages");
    if (!reply.ok()) return reply.status();
    const auto released = proto::DecodeBody<proto::ReleasedDeliveries>(reply->JoinedBody().view());
    if (!released.ok()) return released.status();
    const std::set<int32_t> done(released->indexes.begin(), released->indexes.end());
    for (size_t i = 0; i < indexes.size(); ++i) {
      outcomes[indexes[i]] =
          done.contains(static_cast<int32_t>(i)) ? ReleaseOutcome::kReleased : ReleaseOutcome::kNotInFlight;
    }
    return {};
  };
  for (const auto& entry : by_broker_and_topic) {
    const Endpoint& broker = entry.first.first;
    const Status status = cluster.Apply("release in-flight messages", broker,
                                        [&] { return release(broker, entry.first.second, entry.second); });
    if (!status.ok()) cluster.observer().ReportServerFailure(status);
  }
  return outcomes;
}

Json::Members ToJson(const DeadLetter& message, const proto::ResendResult& result) {
  return {{"msgId", message.id},
          {"brokerName", message.broker_name},
          {"queueOffset", message.view.queue_offset.value},
          {"outcome", result.outcome},
          {"detail", result.detail}};
}

Json::Members ToJson(const ResendTotals& totals, const ResendOptions& options) {
  Json::Members members = {{options.discard ? "discarded" : "resent", totals.resent},
                           {"alreadyResent", totals.already_resent},
                           {"failed", totals.failed}};
  if (options.discard || totals.already_discarded > 0)
    members.emplace_back("alreadyDiscarded", totals.already_discarded);
  return members;
}

}  // namespace orbitmq::tools
