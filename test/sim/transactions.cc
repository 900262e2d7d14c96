// SPDX-License-Identifier: Apache-2.0
#include "test/sim/transactions.h"

#include <utility>

#include "common/base/strings.h"
#include "common/message/message_codec.h"
#include "common/message/message_id.h"
#include "common/message/message_properties.h"
#include "common/message/sys_flag.h"
#include "remoting/protocol/bodies/groups/heartbeat.h"
#include "remoting/protocol/codes.h"
#include "remoting/protocol/header_codec.h"
#include "remoting/protocol/headers/headers.h"

namespace orbitmq::sim {
namespace {

using proto::RequestCode;
using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr char kGroup[] = "tellers";
constexpr char kIp[] = "10.0.5.1";
constexpr Duration kHeartbeatInterval = seconds(3);

}  // namespace

Transactions::Transactions(World& world, std::vector<BrokerNode*> brokers, Millis work_max)
    : world_(world),
      brokers_(std::move(brokers)),
      work_max_(work_max),
      random_(world.history.seed * 104'729 + 3),
      time_(world.scheduler, random_),
      host_("teller", kIp, world.history.seed, {}),
      env_(world.scheduler, world.network, host_, world.log),
      loop_(env_.NewExecutor({"loop", ExecutorKind::kIo})),
      client_(net::RpcClient::New(env_, {}, *loop_)) {
  client_->HandleIncoming(RequestCode::kCheckTransactionState,
                          [this](const net::RpcClient::Incoming& check) { OnCheck(check); });
}

Transactions::~Transactions() {
  env_.MarkKilled();
  client_.reset();
  loop_.reset();
}

void Transactions::Start() {
  SendHeartbeats();
  ScheduleNextSend();
}

void Transactions::ScheduleNextSend() {
  if (finishing_) return;
  SendHalf();
  time_.After(time_.Between(5, 120), [this] { ScheduleNextSend(); });
}

// Registers the producer with every broker, so that it receives transaction checks.
void Transactions::SendHeartbeats() {
  proto::HeartbeatData data;
  data.client_id = host_.name;
  data.producer_data_set.push_back({.group_name = kGroup});
  for (BrokerNode* broker : brokers_) {
    proto::Command beat = proto::MakeRequest(RequestCode::kHeartBeat, proto::HeartbeatRequestHeader{});
    beat.body.emplace_back(proto::EncodeBody(data));
    client_->Call(broker->address(), std::move(beat), seconds(2), [](const Result<proto::Command>&) {});
  }
  time_.After(kHeartbeatInterval, [this] { SendHeartbeats(); });
}

void Transactions::SendHalf() {
  // Use only brokers with synchronous flush.
  std::vector<BrokerNode*> brokers;
  for (BrokerNode* broker : brokers_) {
    if (broker->sync_flush()) brokers.push_back(broker);
  }
  const Endpoint broker = brokers[random_.Below(brokers.size())]->address();
  SentMessage message;
  message.number = static_cast<uint32_t>(world_.history.messages.size());
  message.topic = kOrdersTopic;
  message.body_bytes = kBodyBytesMin + random_.Below(200);
  message.outcome = SendOutcome::kNotStored;  // Until it is committed.
  message.message_id = StrCat("transaction-", message.number);
  const std::string id = message.message_id;
  proto::SendMessageRequestHeader header;
  header.producer_group = kGroup;
  header.topic = kOrdersTopic;
  header.default_topic = "TBW102";
  header.default_topic_queue_nums = 3;
  header.queue_id = static_cast<int32_t>(random_.Below(3));
  header.sys_flag = static_cast<int32_t>(TransactionType::kPrepared);
  AppendProperty(header.properties, property::kTransactionPrepared, "true");
  AppendProperty(header.properties, property::kProducerGroup, kGroup);
  AppendProperty(header.properties, property::kUniqueKey, id);
  proto::Command request = proto::MakeRequest(RequestCode::kSendMessage, header);
  request.body.emplace_back(MakeBody(world_.history.seed, message.number, message.body_bytes));
  sent_[id] = {.number = message.number};
  world_.history.messages.push_back(std::move(message));
  client_->Call(
      broker, std::move(request), seconds(2),
      [this, id, broker](const Result<proto::Command>& reply) { OnSendResponse(id, broker, reply); });
}

void Transactions::OnSendResponse(const std::string& id, const Endpoint& broker,
                                  const Result<proto::Command>& reply) {
  Sent& sent = sent_.at(id);
  const auto header = reply.ok() ? proto::DecodeHeader<proto::SendMessageResponseHeader>(*reply)
                                 : Result<proto::SendMessageResponseHeader>(reply.status());
  const auto at = DecodeOffsetMessageId(header.ok() ? header->msg_id : "");
  if (!at.ok() || reply->code != proto::ResponseCode::kSuccess) {
    // The half message may not be stored, so do not run the local transaction.
    if (sent.decision == Decision::kNone) sent.decision = Decision::kRollback;
    return;
  }
  sent.stored = true;
  // Some local transactions are slow, and some never report their outcome.
  const Duration work = time_.Between(0, random_.Chance(1, 5) ? work_max_.count() : 50);
  const bool notifies = !random_.Chance(1, 6);
  sent.broker = broker;
  sent.end = {.producer_group = kGroup,
              .tran_state_table_offset = header->queue_offset,
              .commit_log_offset = at->log_offset.value,
              .msg_id = id};
  time_.After(work, [this, &sent, notifies] {
    Decide(sent);
    if (notifies)
      (void)client_->Oneway(sent.broker, proto::MakeRequest(RequestCode::kEndTransaction, sent.end));
  });
}

void Transactions::Decide(Sent& sent) {
  if (sent.decision != Decision::kNone) return;
  const bool commit = random_.Chance(3, 4);
  sent.decision = commit ? Decision::kCommit : Decision::kRollback;
  sent.end.commit_or_rollback =
      static_cast<int32_t>(commit ? TransactionType::kCommit : TransactionType::kRollback);
  if (!commit) return;
  world_.history.messages[sent.number].outcome = SendOutcome::kAcked;
  if (!sent.rolled_back_by_check) return;
  ++late_commit_count_;
  CommitUntilAcknowledged(sent);
}

// No further check would recover this commit if it were lost.
void Transactions::CommitUntilAcknowledged(const Sent& sent) {
  client_->Call(sent.broker, proto::MakeRequest(RequestCode::kEndTransaction, sent.end), seconds(2),
                [this, &sent](const Result<proto::Command>& reply) {
                  if (reply.ok() && reply->code == proto::ResponseCode::kSuccess) return;
                  time_.After(milliseconds(500), [this, &sent] { CommitUntilAcknowledged(sent); });
                });
}

void Transactions::OnCheck(const net::RpcClient::Incoming& check) {
  ++check_count_;
  const auto header = proto::DecodeHeader<proto::CheckTransactionStateRequestHeader>(check.command);
  const auto message = DecodeMessage(check.command.body, BodyCheck::kVerifyCrc);
  const auto sent = header.ok() ? sent_.find(header->msg_id) : sent_.end();
  const auto number = message.ok() ? ReadBody(world_.history.seed, message->body) : std::nullopt;
  if (sent == sent_.end() || number != sent->second.number || message->topic != kOrdersTopic) {
    world_.history.findings.Add("transactions", "transaction check for a message that was not sent");
    return;
  }
  if (sent->second.decision == Decision::kNone) {
    if (sent->second.number % 2 == 0) return;  // The broker will check again.
    sent->second.rolled_back_by_check = true;
  }
  proto::EndTransactionRequestHeader end;
  end.producer_group = kGroup;
  end.tran_state_table_offset = header->tran_state_table_offset;
  end.commit_log_offset = header->commit_log_offset;
  end.commit_or_rollback = static_cast<int32_t>(
      sent->second.decision == Decision::kCommit ? TransactionType::kCommit : TransactionType::kRollback);
  end.from_transaction_check = true;
  end.msg_id = header->msg_id;
  (void)client_->Oneway(check.from, proto::MakeRequest(RequestCode::kEndTransaction, end));
}

void Transactions::Finish() {
  StopSending();
  for (auto& [id, sent] : sent_) {
    if (sent.stored) Decide(sent);
  }
}

void Transactions::CheckFinalState(const std::vector<StoreImage>& images) const {
  std::map<uint32_t, int> copies;
  for (const StoreImage& image : images) {
    for (const ImageRecord& record : image.records) {
      if (record.queue.topic == kOrdersTopic && record.number) ++copies[*record.number];
    }
  }
  for (const auto& [id, sent] : sent_) {
    const auto found = copies.find(sent.number);
    const int count = found == copies.end() ? 0 : found->second;
    const int wanted = sent.decision == Decision::kCommit ? 1 : 0;
    if (count == wanted) continue;
    world_.history.findings.Add(
        "transactions", StrCat("message ", sent.number, " was ", wanted == 1 ? "committed" : "rolled back",
                               " and is in the log ", count, " times"));
  }
}

std::string Transactions::Summary() const {
  return StrCat(" transactions ", sent_.size(), " checks ", check_count_, " late ", late_commit_count_);
}

}  // namespace orbitmq::sim
