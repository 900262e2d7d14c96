// SPDX-License-Identifier: Apache-2.0
// The load generator for librdkafka, with the commands of load.h. Options have their defaults, except where a
// default would be unfair to Kafka.
//
// bench/compare_kafka downloads the library and compiles this file. The linters see it without the library.
#if __has_include(<librdkafka/rdkafka.h>)
#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <future>
#include <map>
#include <memory>
#include <span>
#include <stop_token>
#include <string>
#include <thread>
#include <utility>

#include <librdkafka/rdkafka.h>

#include "bench/kafka/load.h"

namespace orbitmq::bench {
namespace {

constexpr int kRequestTimeoutMs = 60'000;
constexpr int kPollMs = 100;
constexpr size_t kDefaultMessageBytesMax = 1'000'000;
constexpr size_t kRecordHeaderBytesMax = 1024;
// The results of sends are collected, and a consumer takes messages, in steps of about this many bytes.
constexpr size_t kStepBytes = size_t{256} << 10;

// An owner of an object of the library.
template <typename T, auto Destroy>
using Owned = std::unique_ptr<T, decltype([](T* object) { Destroy(object); })>;

void RequireNoError(rd_kafka_resp_err_t error) {
  if (error != RD_KAFKA_RESP_ERR_NO_ERROR) Exit(rd_kafka_err2str(error));
}

void OnDelivery(rd_kafka_t*, const rd_kafka_message_t* message, void*) {
  RequireNoError(message->err);
  // The waiting thread destroys its promise as soon as it wakes up, so this one takes it over.
  if (auto* waiting = static_cast<std::promise<void>*>(message->_private))
    std::promise<void>(std::move(*waiting)).set_value();
}

class RdkafkaClient final : public LoadClient {
 public:
  explicit RdkafkaClient(std::string broker) : broker_(std::move(broker)) {}

  void StartProducer(const Workload& workload) override {
    if (workload.way == SendWay::kDelayed || workload.way == SendWay::kTransactional)
      Exit("Kafka has no such messages");
    workload_ = workload;
    step_count_ = std::clamp<size_t>(kStepBytes / workload.body_bytes, 1, kPollMessagesMax);
    std::map<std::string, std::string> options;
    // Otherwise each blocking send would wait 5 ms for others.
    if (workload.blocking_threads > 0) options["linger.ms"] = "0";
    if (workload.way == SendWay::kOrdered) options["enable.idempotence"] = "true";
    if (const size_t bytes = workload.body_bytes + kRecordHeaderBytesMax; bytes > kDefaultMessageBytesMax)
      options["message.max.bytes"] = std::to_string(bytes);
    Open(RD_KAFKA_PRODUCER, std::move(options));
    if (workload.blocking_threads > 1) {
      poller_ = std::jthread([this](const std::stop_token& stop) {
        while (!stop.stop_requested()) rd_kafka_poll(handle_.get(), kPollMs);
      });
    }
  }

  void SendAsync(const Outgoing& outgoing) override {
    Produce(outgoing, nullptr);
    if (++sent_count_ % step_count_ == 0) rd_kafka_poll(handle_.get(), 0);
  }

  void AwaitSends() override { RequireNoError(rd_kafka_flush(handle_.get(), kRequestTimeoutMs)); }

  void SendBlocking(const Outgoing& outgoing) override {
    if (poller_.joinable()) {
      std::promise<void> promise;
      const std::future<void> delivered = promise.get_future();
      Produce(outgoing, &promise);
      delivered.wait();
    } else {  // A single thread collects its own result, which saves a wake-up.
      Produce(outgoing, nullptr);
      while (rd_kafka_outq_len(handle_.get()) > 0) rd_kafka_poll(handle_.get(), kPollMs);
    }
  }

  void StartConsumer(const std::string& group, ReadWay way) override {
    if (way == ReadWay::kPop || way == ReadWay::kPushPop) Exit("librdkafka cannot pop");
    // By default, a consumer whose buffer is full stops fetching for a second, and a fetch from partitions
    // that have been read to their end delays the others for half a second.
    Open(RD_KAFKA_CONSUMER,
         {{"group.id", group}, {"fetch.queue.backoff.ms", "10"}, {"fetch.wait.max.ms", "10"}});
    RequireNoError(rd_kafka_poll_set_consumer(handle_.get()));
  }

  void Read(Receipts& receipts) override {
    Assign();
    const Owned<rd_kafka_queue_t, rd_kafka_queue_destroy> queue(rd_kafka_queue_get_consumer(handle_.get()));
    std::array<rd_kafka_message_t*, kPollMessagesMax> messages{};
    // The call waits for as many messages as it is asked for.
    while (const size_t wanted = std::min(step_count_, receipts.Missing())) {
      const ssize_t count = rd_kafka_consume_batch_queue(queue.get(), kPollMs, messages.data(), wanted);
      if (count < 0) RequireNoError(rd_kafka_last_error());
      for (rd_kafka_message_t* message : std::span(messages).first(static_cast<size_t>(count))) {
        RequireNoError(message->err);
        receipts.Add({static_cast<const char*>(message->payload), message->len});
        rd_kafka_message_destroy(message);
      }
    }
  }

  void Close() override {
    poller_ = {};
    topic_.reset();
    handle_.reset();
  }

 private:
  void Open(rd_kafka_type_t type, std::map<std::string, std::string> options) {
    Close();
    options["bootstrap.servers"] = broker_;
    std::array<char, 512> error{};
    rd_kafka_conf_t* conf = rd_kafka_conf_new();
    for (const auto& [name, value] : options) {
      if (rd_kafka_conf_set(conf, name.c_str(), value.c_str(), error.data(), error.size()) !=
          RD_KAFKA_CONF_OK)
        Exit(error.data());
    }
    if (type == RD_KAFKA_PRODUCER) rd_kafka_conf_set_dr_msg_cb(conf, &OnDelivery);
    handle_.reset(rd_kafka_new(type, conf, error.data(), error.size()));
    if (!handle_) Exit(error.data());
    topic_.reset(rd_kafka_topic_new(handle_.get(), workload_.topic.c_str(), nullptr));
    const auto deadline = std::chrono::steady_clock::now() + std::chrono::milliseconds(kRequestTimeoutMs);
    while (const rd_kafka_resp_err_t problem = ReachPartitions()) {
      if (std::chrono::steady_clock::now() > deadline) RequireNoError(problem);
      std::this_thread::sleep_for(std::chrono::milliseconds(10));
    }
  }

  // Connects to the leader, which the library would do only on demand. Fails while a new topic is not ready.
  rd_kafka_resp_err_t ReachPartitions() {
    const rd_kafka_metadata_t* metadata = nullptr;
    RequireNoError(rd_kafka_metadata(handle_.get(), 0, topic_.get(), &metadata, kRequestTimeoutMs));
    rd_kafka_resp_err_t problem = metadata->topics[0].err;
    partition_count_ = metadata->topics[0].partition_cnt;
    rd_kafka_metadata_destroy(metadata);
    for (int32_t partition = 0; partition < partition_count_ && !problem; ++partition) {
      int64_t low = 0;
      int64_t high = 0;
      problem = rd_kafka_query_watermark_offsets(handle_.get(), workload_.topic.c_str(), partition, &low,
                                                 &high, kRequestTimeoutMs);
    }
    return problem;
  }

  void Produce(const Outgoing& outgoing, std::promise<void>* waiting) {
    const int32_t partition = workload_.way == SendWay::kSelector
                                  ? static_cast<int32_t>(NumberOf(outgoing.body) % partition_count_)
                                  : RD_KAFKA_PARTITION_UA;
    while (rd_kafka_produce(topic_.get(), partition, RD_KAFKA_MSG_F_COPY,
                            const_cast<char*>(outgoing.body.data()), outgoing.body.size(),
                            outgoing.key.data(), outgoing.key.size(), waiting) != 0) {
      if (rd_kafka_last_error() != RD_KAFKA_RESP_ERR__QUEUE_FULL) RequireNoError(rd_kafka_last_error());
      rd_kafka_poll(handle_.get(), kPollMs);
    }
  }

  // Joining the group instead would take seconds.
  void Assign() {
    const Owned<rd_kafka_topic_partition_list_t, rd_kafka_topic_partition_list_destroy> partitions(
        rd_kafka_topic_partition_list_new(partition_count_));
    for (int32_t partition = 0; partition < partition_count_; ++partition)
      rd_kafka_topic_partition_list_add(partitions.get(), workload_.topic.c_str(), partition)->offset = 0;
    RequireNoError(rd_kafka_assign(handle_.get(), partitions.get()));
  }

  const std::string broker_;
  Workload workload_;
  size_t step_count_ = 1;
  size_t sent_count_ = 0;
  int32_t partition_count_ = 0;
  Owned<rd_kafka_t, rd_kafka_destroy> handle_;
  Owned<rd_kafka_topic_t, rd_kafka_topic_destroy> topic_;
  std::jthread poller_;
};

}  // namespace
}  // namespace orbitmq::bench

int main(int argc, char** argv) {
  if (argc != 2) orbitmq::bench::Exit("usage: rdkafka_load BROKER; bench/compare_kafka runs this program");
  orbitmq::bench::RdkafkaClient client(argv[1]);
  orbitmq::bench::RunCommands(client);
  return 0;
}
#endif
