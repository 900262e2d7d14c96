// SPDX-License-Identifier: Apache-2.0
// Sends to a stalled disk. Runs on real threads, because in the simulator a blocked sync would
// also block all other work.
#include <future>
#include <thread>

#include <gtest/gtest.h>

#include "broker/broker.h"
#include "common/env/log.h"
#include "common/message/message_codec.h"
#include "common/message/sys_flag.h"
#include "remoting/protocol/headers/headers.h"
#include "remoting/rpc/rpc_client.h"
#include "remoting/transport/real_env.h"
#include "test/common/temp_directory.h"
#include "test/store/held_disk.h"

namespace orbitmq::broker {
namespace {

using proto::Command;
using proto::RequestCode;
using proto::ResponseCode;
using std::chrono::seconds;

// A generous timeout, which does not slow down a passing test.
constexpr Duration kResponseTimeout = seconds(60);

class FlushTimeoutTest : public testing::Test {
 protected:
  FlushTimeoutTest()
      : env_(net::NewRealEnv(NullLogger())),
        held_(*env_, hold_),
        loop_(env_->NewExecutor({"test-io", ExecutorKind::kIo})),
        client_(net::RpcClient::New(*env_, {}, *loop_)) {
    auto started = Broker::Start(held_, Options("data"));
    EXPECT_TRUE(started.ok()) << started.status().ToString();
    broker_ = *std::move(started);
  }
  ~FlushTimeoutTest() override {
    hold_.Release();
    std::promise<void> ended;
    loop_->Post([&] {
      client_->Shutdown();
      ended.set_value();
    });
    ended.get_future().wait();
    loop_->Stop();
    broker_.reset();
  }
  BrokerOptions Options(const char* directory) const {
    BrokerOptions options;
    options.broker_name = "b0";
    options.broker_ip1 = options.broker_ip2 = options.bind_address = "127.0.0.1";
    options.listen_port = 0;
    options.server_selector_threads = 1;
    options.store_path_root_dir = directory_ / directory;
    options.disk_ratio_base_bytes = int64_t{1} << 30;  // The disk may be large and nearly full.
    options.mapped_file_size_commit_log = 8 << 20;
    options.max_message_size = 1 << 20;
    options.max_hash_slot_num = 1000;
    options.max_index_num = 4000;
    options.tls.mode = net::TlsMode::kDisabled;
    options.sync_flush_timeout = std::chrono::milliseconds(300);
    options.wait_time_in_send_queue = seconds(60);  // Avoids rejections on a busy test machine.
    return options;
  }
  Command Call(Command request) { return CallAt(broker_->local(), std::move(request)); }
  Command CallAt(const Endpoint& at, Command request) {
    std::promise<Result<Command>> promise;
    client_->Call(at, std::move(request), kResponseTimeout,
                  [&promise](Result<Command> reply) { promise.set_value(std::move(reply)); });
    Result<Command> reply = promise.get_future().get();
    EXPECT_TRUE(reply.ok()) << reply.status().ToString();
    return reply.ok() ? *std::move(reply) : Command{};
  }
  Command Send(std::string body, std::string properties = {}) {
    proto::SendMessageRequestHeader header;
    header.producer_group = "P";
    header.topic = "T";
    header.default_topic = "TBW102";
    header.default_topic_queue_nums = 4;
    header.properties = std::move(properties);
    Command request = proto::MakeRequest(RequestCode::kSendMessage, header);
    request.body.emplace_back(std::move(body));
    return Call(std::move(request));
  }
  // On a busy test machine any flush may exceed the timeout. The message is stored regardless.
  static bool Stored(const Command& reply) { return reply.code == ResponseCode::kSuccess || TimedOut(reply); }
  static bool TimedOut(const Command& reply) {
    return reply.code == ResponseCode::kSystemError &&
           reply.remark.find("syncFlushTimeout") != std::string::npos;
  }
  // With `wait`, long-polls until a message is available.
  Command Pull(int64_t offset, bool wait) {
    proto::PullMessageRequestHeader header;
    header.consumer_group = "G";
    header.topic = "T";
    header.queue_offset = offset;
    header.max_msg_nums = 32;
    header.sys_flag = pull_flag::kSubscription | (wait ? pull_flag::kSuspend : 0);
    header.suspend_timeout_millis = 30'000;
    header.subscription = "*";
    header.expression_type = "TAG";
    header.sub_version = 1;
    return Call(proto::MakeRequest(RequestCode::kPullMessage, header));
  }

  int64_t MaxOffsetAt(const Endpoint& at) {
    proto::GetMaxOffsetRequestHeader header;
    header.topic = "T";
    const auto end = proto::DecodeHeader<proto::GetMaxOffsetResponseHeader>(
        CallAt(at, proto::MakeRequest(RequestCode::kGetMaxOffset, header)));
    return end.ok() ? end->offset : -1;
  }

  TempDirectory directory_;
  store::SyncHold hold_{"/commitlog/"};
  std::unique_ptr<Env> env_;
  store::HeldEnv held_;
  std::unique_ptr<Executor> loop_;
  std::unique_ptr<net::RpcClient> client_;
  std::unique_ptr<Broker> broker_;
};

// The message becomes visible to consumers only after it is flushed.
TEST_F(FlushTimeoutTest, StalledSync_IsAnUnknownOutcomeAndKeepsTheMessage) {
  ASSERT_TRUE(Stored(Send("before")));
  hold_.Hold();
  const Command late = Send("late", "WAIT\001false\002");
  EXPECT_TRUE(TimedOut(late)) << late.code << " " << late.remark;
  EXPECT_EQ(proto::StatusFromResponse(late.code, late.remark).persisted(), Persisted::kMaybe);
  EXPECT_EQ(Pull(1, false).code, ResponseCode::kPullNotFound)
      << "the message is visible before it is flushed";
  hold_.Release();
  const Command found = Pull(1, true);
  ASSERT_EQ(found.code, ResponseCode::kSuccess) << found.remark;
  const Bytes body = found.JoinedBody();
  const auto message = DecodeMessage(body.view(), BodyCheck::kVerifyCrc);
  ASSERT_TRUE(message.ok()) << message.status().ToString();
  EXPECT_EQ(message->body, "late");
  EXPECT_TRUE(Stored(Send("after"))) << "the broker accepts sends again";
}

// Slaves must not receive unflushed data either. A consumer there could read messages that the master then
// loses in a power failure, and would skip the messages that later reuse those offsets.
TEST_F(FlushTimeoutTest, StalledSync_UnflushedDataIsNotReplicated) {
  ASSERT_TRUE(Stored(Send("before")));
  BrokerOptions options = Options("slave");
  options.broker_role = BrokerRole::kSlave;
  options.broker_id = 1;
  options.ha_master_address = broker_->identity().ha_address;
  auto slave = Broker::Start(*env_, std::move(options));
  ASSERT_TRUE(slave.ok()) << slave.status().ToString();
  const Endpoint at = (*slave)->local();
  while (MaxOffsetAt(at) < 1) std::this_thread::yield();
  hold_.Hold();
  EXPECT_TRUE(TimedOut(Send("late")));
  EXPECT_EQ(MaxOffsetAt(at), 1);
  hold_.Release();
  while (MaxOffsetAt(at) < 2) std::this_thread::yield();
}

}  // namespace
}  // namespace orbitmq::broker
