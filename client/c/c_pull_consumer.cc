// SPDX-License-Identifier: Apache-2.0
// The pull consumer of the C API.
#include <cstring>
#include <memory>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "client/c/c_message.h"
#include "client/c/handle.h"
#include "client/c/queue_puller.h"
#include "rocketmq/CPullConsumer.h"

struct CPullConsumer final : orbitmq::client::c::Handle<CPullConsumer, orbitmq::client::c::QueuePuller,
                                                        orbitmq::PullConsumerOptions> {
  static constexpr const char* kName = "consumer";
  orbitmq::Status Shutdown() {
    DropClients();  // There are no callbacks to wait for.
    return {};
  }
};

namespace orbitmq::client::c {
namespace {

// What CPullResult::pData points to.
struct PullResultStorage {
  std::vector<CMessageExt> messages;
  std::vector<CMessageExt*> pointers;
};

// Does not rely on a terminating NUL.
std::string TextIn(std::span<const char> field) {
  return {field.data(), strnlen(field.data(), field.size())};
}

CPullStatus ToCStatus(net::PullStatus status) {
  switch (status) {
    case net::PullStatus::kFound:
      return E_FOUND;
    case net::PullStatus::kNoNewMessage:
      return E_NO_NEW_MSG;
    case net::PullStatus::kNoMatchedMessage:
      return E_NO_MATCHED_MSG;
    case net::PullStatus::kOffsetIllegal:
      break;
  }
  return E_OFFSET_ILLEGAL;
}

CPullResult ToCPullResult(const PulledMessages& pulled) {
  CPullResult out{};
  out.pullStatus = ToCStatus(pulled.status);
  out.nextBeginOffset = pulled.next_offset;
  out.minOffset = pulled.range.begin;
  out.maxOffset = pulled.range.end;
  if (pulled.messages.empty()) return out;
  auto storage = std::make_unique<PullResultStorage>();
  storage->messages = std::vector<CMessageExt>(pulled.messages.begin(), pulled.messages.end());
  for (CMessageExt& message : storage->messages) storage->pointers.push_back(&message);
  out.msgFoundList = storage->pointers.data();
  out.size = static_cast<int>(storage->pointers.size());
  out.pData = storage.release();
  return out;
}

}  // namespace

extern "C" {
#pragma GCC visibility push(default)

ORBITMQ_DEFINE_CLIENT_FUNCTIONS(PullConsumer)

CPullConsumer* CreatePullConsumer(const char* group) {
  return CallForPointer(__func__, {{"group", group}}, [&] { return CPullConsumer::Create(group); });
}

int StartPullConsumer(CPullConsumer* consumer) {
  return Call({__func__, PULLCONSUMER_START_FAILED}, {{"consumer", consumer}}, [&] {
    return consumer->Start([](const PullConsumerOptions& options) { return QueuePuller::Start(options); });
  });
}

int SetPullConsumerGroupID(CPullConsumer* consumer, const char* group) {
  return SetText(__func__, consumer, &ClientSettings::group, group);
}

const char* GetPullConsumerGroupID(CPullConsumer* consumer) {
  return AllPresent(__func__, {{"consumer", consumer}}) ? consumer->Group() : nullptr;
}

int FetchSubscriptionMessageQueues(CPullConsumer* consumer, const char* topic, CMessageQueue** queues,
                                   int* count) {
  if (queues != nullptr) *queues = nullptr;
  if (count != nullptr) *count = 0;
  const auto fetch = [&] {
    if (Status valid = consumer->CheckTopic(topic); !valid.ok()) return valid;
    const auto puller = consumer->Running();
    if (!puller.ok()) return puller.status();
    const auto found = (*puller)->Queues(topic);
    if (!found.ok()) return found.status();
    auto array = std::make_unique<CMessageQueue[]>(found->size());
    for (size_t i = 0; i < found->size(); ++i) {
      CopyText((*found)[i].topic, array[i].topic);
      CopyText((*found)[i].broker_name, array[i].brokerName);
      array[i].queueId = (*found)[i].queue_id;
    }
    *queues = array.release();
    *count = static_cast<int>(found->size());
    return Status();
  };
  return Call({__func__, PULLCONSUMER_FETCH_MQ_FAILED},
              {{"consumer", consumer}, {"topic", topic}, {"queues", queues}, {"count", count}}, fetch);
}

int ReleaseSubscriptionMessageQueue(CMessageQueue* queues) {
  const std::unique_ptr<CMessageQueue[]> owned(queues);
  return AllPresent(__func__, {{"queues", queues}}) ? OK : NULL_POINTER;
}

CPullResult Pull(CPullConsumer* consumer, const CMessageQueue* queue, const char* tags, long long offset,
                 int count) {
  CPullResult result{};
  result.pullStatus = E_BROKER_TIMEOUT;
  result.nextBeginOffset = offset;
  Call({__func__}, {{"consumer", consumer}, {"queue", queue}, {"tags", tags}}, [&] {
    const PullRequest request{.queue = {TextIn(queue->topic), TextIn(queue->brokerName), queue->queueId},
                              .tags = tags,
                              .offset = offset,
                              .count = count};
    if (Status valid = consumer->CheckTopic(request.queue.topic); !valid.ok()) return valid;
    if (Status valid = request.Check(); !valid.ok()) return valid;
    const auto puller = consumer->Running();
    if (!puller.ok()) return puller.status();
    const auto pulled = (*puller)->Pull(request);
    if (pulled.ok()) result = ToCPullResult(*pulled);
    return pulled.status();
  });
  return result;
}

int ReleasePullResult(CPullResult result) {
  const std::unique_ptr<PullResultStorage> owned(static_cast<PullResultStorage*>(result.pData));
  return AllPresent(__func__, {{"the result's messages", result.pData}}) ? OK : NULL_POINTER;
}

#pragma GCC visibility pop
}  // extern "C"
}  // namespace orbitmq::client::c
