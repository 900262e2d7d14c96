// SPDX-License-Identifier: Apache-2.0
// The load generator for librocketmq's C API. It has the commands of load.h for plain asynchronous sends.
#include <atomic>
#include <chrono>
#include <cstdint>
#include <string>
#include <thread>
#include <utility>

#include "bench/kafka/load.h"
#include "rocketmq/CProducer.h"

namespace orbitmq::bench {
namespace {

// The callbacks of SendMessageAsync() have no argument that could point to it.
std::atomic<uint64_t> acknowledged_count = 0;

void RequireOk(int code) {
  if (code != OK) Exit(GetLatestErrorMessage());
}

void OnSuccess(CSendResult result) {
  if (result.sendStatus != E_SEND_OK) Exit("a message was stored, but not flushed or replicated");
  ++acknowledged_count;
}

class CApiClient final : public LoadClient {
 public:
  explicit CApiClient(std::string namesrv) : namesrv_(std::move(namesrv)) {}

  void StartProducer(const Workload& workload) override {
    if (workload.way != SendWay::kPlain) Exit("this generator has only plain sends");
    topic_ = workload.topic;
    producer_ = CreateProducer("load");
    RequireOk(SetProducerNameServerAddress(producer_, namesrv_.c_str()));
    RequireOk(::StartProducer(producer_));
  }

  void SendAsync(const Outgoing& outgoing) override {
    CMessage* message = CreateMessage(topic_.c_str());
    RequireOk(SetByteMessageBody(message, outgoing.body.data(), static_cast<int>(outgoing.body.size())));
    RequireOk(SendMessageAsync(producer_, message, &OnSuccess, [](CMQException error) { Exit(error.msg); }));
    RequireOk(DestroyMessage(message));
    ++sent_count_;
  }

  void AwaitSends() override {
    while (acknowledged_count < sent_count_) std::this_thread::sleep_for(std::chrono::milliseconds(1));
  }

  void Close() override {
    if (producer_ != nullptr) RequireOk(DestroyProducer(std::exchange(producer_, nullptr)));
  }

 private:
  const std::string namesrv_;
  std::string topic_;
  CProducer* producer_ = nullptr;
  uint64_t sent_count_ = 0;
};

}  // namespace
}  // namespace orbitmq::bench

int main(int argc, char** argv) {
  if (argc != 2) orbitmq::bench::Exit("usage: c_api_load NAMESRV; bench/compare_kafka runs this program");
  orbitmq::bench::CApiClient client(argv[1]);
  orbitmq::bench::RunCommands(client);
  return 0;
}
