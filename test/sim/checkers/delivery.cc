// SPDX-License-Identifier: Apache-2.0
#include "test/sim/checkers/delivery.h"

#include <algorithm>
#include <utility>

#include "common/base/strings.h"
#include "common/message/names.h"

namespace orbitmq::sim {
namespace {

constexpr char kName[] = "delivery";

std::string Describe(const SentMessage& message) {
  return StrCat("message ", message.number, " of ", message.topic, " (", message.location.ToString(),
                " offset ", message.queue_offset, ", log ", message.log_offset, ", delay level ",
                message.delay_level, ")");
}

std::set<uint32_t> DeadLettersOf(const std::string& group, const std::vector<StoreImage>& images) {
  std::set<uint32_t> dead;
  for (const StoreImage& image : images) {
    for (const ImageRecord& record : image.records) {
      const std::string& topic = record.queue.topic;
      if (record.number && IsDlqTopic(topic) && GroupOfRetryOrDlqTopic(topic) == group)
        dead.insert(*record.number);
    }
  }
  return dead;
}

bool IsDeleted(const SentMessage& sent, const std::vector<StoreImage>& images) {
  return std::ranges::any_of(images, [&](const StoreImage& image) {
    return image.broker == sent.location.broker && sent.log_offset >= 0 && sent.log_offset < image.log_begin;
  });
}

}  // namespace

const SentMessage* DeliveryChecker::OnDelivered(size_t group, const ReceivedMessage& message) {
  const std::string& group_name = history_.groups[group].name;
  const std::string where =
      StrCat(group_name, " got ", message.queue().broker_name, "/", message.queue().topic, "/",
             message.queue().queue_id, " offset ", message.queue_offset());
  const std::optional<uint32_t> number = ReadBody(history_.seed, message.body());
  if (!number || *number >= history_.messages.size()) {
    history_.findings.Add(kName, StrCat(where, ": unknown or corrupt body: ", Printable(message.body(), 40)));
    return nullptr;
  }
  const SentMessage& sent = history_.messages[*number];
  const std::string keys = Join(sent.keys, " ");
  if (message.topic() != sent.topic || message.tag() != sent.tag || message.keys() != keys) {
    history_.findings.Add(kName, StrCat(where, ": message ", *number, " came with topic '", message.topic(),
                                        "', tag '", message.tag(), "', keys '", message.keys(), "'"));
  }
  if (sent.outcome == SendOutcome::kAcked && message.message_id() != sent.message_id) {
    history_.findings.Add(kName, StrCat(where, ": message ", *number, " came with the id ",
                                        message.message_id(), ", but the send returned ", sent.message_id));
  }
  if (!history_.groups[group].MayReceive(sent)) {
    history_.findings.Add(kName, StrCat(where, ": message ", *number, " with tag '", sent.tag,
                                        "', to which the group did not subscribe"));
  }
  if (sent.outcome == SendOutcome::kNotStored) {
    history_.findings.Add(kName, StrCat(where, ": message ", *number, ", which was reported as not stored"));
  }
  ++delivered_count_;
  progress_.resize(history_.groups.size());
  auto& progress = progress_[group];
  if (progress.size() <= *number) progress.resize(history_.messages.size());
  progress[*number] = std::max(progress[*number], Progress::kDelivered);
  return &sent;
}

void DeliveryChecker::OnListenerResult(size_t group, uint32_t number, ListenerResult result) {
  auto& progress = progress_[group][number];
  if (result == ListenerResult::kSuccess) progress = Progress::kSucceeded;
  if (result == ListenerResult::kLaterOnLastAttempt) progress = std::max(progress, Progress::kExhausted);
}

DeliveryChecker::Progress DeliveryChecker::ProgressOf(size_t group, uint32_t number) const {
  return group < progress_.size() && number < progress_[group].size() ? progress_[group][number]
                                                                      : Progress::kUndelivered;
}

size_t DeliveryChecker::OutstandingCount() const {
  size_t count = 0;
  for (const SentMessage& sent : history_.messages) {
    if (sent.outcome != SendOutcome::kAcked || sent.may_be_lost) continue;
    for (size_t group = 0; group < history_.groups.size(); ++group) {
      if (!history_.groups[group].Covers(sent)) continue;
      if (ProgressOf(group, sent.number) < Progress::kExhausted) ++count;
    }
  }
  return count;
}

std::string DeliveryChecker::DescribeUnseen() const {
  for (const SentMessage& sent : history_.messages) {
    if (sent.outcome != SendOutcome::kAcked || sent.may_be_lost) continue;
    for (size_t group = 0; group < history_.groups.size(); ++group) {
      if (!history_.groups[group].Covers(sent) || ProgressOf(group, sent.number) != Progress::kUndelivered)
        continue;
      return StrCat(Describe(sent), " to ", history_.groups[group].name);
    }
  }
  return "";
}

std::string DeliveryChecker::DescribeOutstanding() const {
  for (const SentMessage& sent : history_.messages) {
    if (sent.outcome != SendOutcome::kAcked || sent.may_be_lost) continue;
    for (size_t group = 0; group < history_.groups.size(); ++group) {
      if (!history_.groups[group].Covers(sent)) continue;
      const Progress progress = ProgressOf(group, sent.number);
      if (progress >= Progress::kExhausted) continue;
      return StrCat(
          OutstandingCount(), " deliveries of acknowledged messages are outstanding; first: ", Describe(sent),
          " to ", history_.groups[group].name,
          progress == Progress::kUndelivered ? ", never delivered" : ", sent back and not redelivered");
    }
  }
  return "no deliveries are outstanding";
}

std::vector<const SentMessage*> DeliveryChecker::Unfinished(size_t group) const {
  std::vector<const SentMessage*> unfinished;
  for (const SentMessage& sent : history_.messages) {
    if (sent.outcome != SendOutcome::kAcked || sent.may_be_lost) continue;
    if (history_.groups[group].Covers(sent) && ProgressOf(group, sent.number) != Progress::kSucceeded)
      unfinished.push_back(&sent);
  }
  return unfinished;
}

std::string DeliveryChecker::DescribeUnaccounted(size_t group, const std::vector<StoreImage>& images,
                                                 int64_t deleted_unread) const {
  const std::string& name = history_.groups[group].name;
  const std::set<uint32_t> dead = DeadLettersOf(name, images);
  std::vector<const SentMessage*> missing = Unfinished(group);
  std::erase_if(missing, [&](const SentMessage* sent) {
    return ProgressOf(group, sent->number) == Progress::kExhausted && dead.contains(sent->number);
  });
  const auto deleted =
      std::erase_if(missing, [&](const SentMessage* sent) { return IsDeleted(*sent, images); });
  if (!missing.empty()) {
    const Progress progress = ProgressOf(group, missing.front()->number);
    return StrCat(name, " lacks ", missing.size(), " messages; first: ", Describe(*missing.front()),
                  progress == Progress::kUndelivered ? ", never delivered"
                  : progress == Progress::kDelivered
                      ? ", sent back and not redelivered"
                      : ", not in the dead-letter queue after its last attempt");
  }
  if (std::cmp_less_equal(deleted, deleted_unread)) return "";
  return StrCat(name, " lost ", deleted, " messages to retention, but the brokers count ", deleted_unread);
}

void DeliveryChecker::CheckFinalState(const std::vector<StoreImage>& images) {
  for (size_t group = 0; group < history_.groups.size(); ++group) {
    std::string problem = DescribeUnaccounted(group, images, 0);
    if (!problem.empty()) history_.findings.Add(kName, std::move(problem));
  }
}

}  // namespace orbitmq::sim
