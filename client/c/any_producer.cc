// SPDX-License-Identifier: Apache-2.0
#include "client/c/any_producer.h"

#include <utility>

#include "client/c/handle.h"
#include "common/base/strings.h"
#include "common/message/names.h"

namespace orbitmq::client::c {
namespace {

// The producer whose local transaction this thread is running.
thread_local const TransactionProducer* producer_in_transaction = nullptr;

class LocalTransactionScope final {
 public:
  explicit LocalTransactionScope(const TransactionProducer* producer)
      : outer_(std::exchange(producer_in_transaction, producer)) {}
  ~LocalTransactionScope() { producer_in_transaction = outer_; }
  LocalTransactionScope(const LocalTransactionScope&) = delete;
  LocalTransactionScope& operator=(const LocalTransactionScope&) = delete;

 private:
  const TransactionProducer* const outer_;
};

Result<std::vector<MessageQueue>> QueuesForSend(Producer& producer, const std::string& topic) {
  auto queues = producer.PublishQueues(topic);
  if (queues.status().code() != StatusCode::kNotFound) return queues;
  auto created = producer.PublishQueues(std::string(names::kAutoCreateTopic));
  if (!created.ok()) return queues;
  const int32_t queue_count = ProducerOptions().default_topic_queue_count;
  std::erase_if(*created, [&](const MessageQueue& queue) { return queue.queue_id >= queue_count; });
  for (MessageQueue& queue : *created) queue.topic = topic;
  return created;
}

}  // namespace

void SetCompressLevel(ProducerOptions& options, int level) {
  options.compression = level == 0 ? BodyCompression::kNone : BodyCompression::kZlib;
  options.compression_level = level == 0 || level == -1 ? ProducerOptions().compression_level : level;
}

Result<std::shared_ptr<AnyProducer>> StartAnyProducer(ProducerOptions options, TransactionChecker checker) {
  options.when_full = WhenFull::kWait;  // Programs written for rocketmq-client-cpp expect no limit.
  const auto share = [](auto started) -> Result<std::shared_ptr<AnyProducer>> {
    if (!started.ok()) return started.status();
    return std::make_shared<AnyProducer>(*std::move(started));
  };
  // Their checkers need not be thread-safe.
  if (checker)
    return share(TransactionProducer::Start(std::move(options), std::move(checker), {.check_threads = 1}));
  // The SDK rejects these names, but the group matters only for transactions.
  if (options.group.empty() || options.group == "DEFAULT_PRODUCER") options.group = "DEFAULT_CPP_PRODUCER";
  return share(Producer::Start(std::move(options)));
}

Status StopAnyProducer(AnyProducer& producer) {
  auto* transactional = std::get_if<TransactionProducer>(&producer);
  if (transactional == nullptr) return StopClient(std::get<Producer>(producer));
  // A shutdown inside a local transaction would wait for that transaction.
  return StopClient(*transactional, transactional != producer_in_transaction);
}

Result<std::vector<MessageQueue>> QueuesForSelector(Producer& producer, const std::string& topic) {
  auto queues = QueuesForSend(producer, topic);
  if (!queues.ok()) return queues.status().WithPersisted(Persisted::kNo);
  if (!queues->empty()) return queues;
  return Status(StatusCode::kUnavailable, StrCat("topic '", topic, "' has no writable queue"))
      .WithRetriable(true);
}

Status SendWithRetries(int retries, const std::function<Status()>& send) {
  bool maybe_stored = false;
  for (int attempt = 0;; ++attempt) {
    const Status status = send();
    if (status.ok()) return status;
    maybe_stored = maybe_stored || status.persisted() != Persisted::kNo;
    if (!status.retriable() || attempt >= retries)
      return maybe_stored ? status.WithPersisted(Persisted::kMaybe) : status;
  }
}

Status RunTransaction(TransactionProducer& producer, Message message, SendOptions options,
                      const LocalTransaction& work) {
  auto transaction = producer.Begin(std::move(message), std::move(options));
  if (!transaction.ok()) return transaction.status();
  const LocalTransactionScope scope(&producer);
  const TransactionState state = work(transaction->half());
  // If the broker does not learn the outcome, it calls the checker.
  if (state == TransactionState::kCommit) (void)transaction->Commit();
  if (state == TransactionState::kRollback) (void)transaction->Rollback();
  return {};
}

}  // namespace orbitmq::client::c
