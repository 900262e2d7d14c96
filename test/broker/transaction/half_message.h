// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <string>

#include "common/message/message_id.h"
#include "common/message/message_properties.h"
#include "common/message/sys_flag.h"
#include "remoting/protocol/bodies/groups/heartbeat.h"
#include "remoting/protocol/header_codec.h"
#include "test/broker/broker_fixture.h"

namespace orbitmq::broker {

// The outcomes that a producer can report. All helpers here use the producer group P.

inline constexpr auto kCommit = static_cast<int32_t>(TransactionType::kCommit);
inline constexpr auto kRollback = static_cast<int32_t>(TransactionType::kRollback);
inline constexpr int32_t kUnknown = 0;

// The identifiers that a producer keeps for a half message.
struct HalfMessage {
  std::string key;
  int64_t queue_offset = -1;
  int64_t log_offset = -1;
};

// Uses `key` as both the unique key and the body. `extra` holds additional properties.
inline SendArguments HalfArguments(const std::string& key, const std::string& extra = {}) {
  SendArguments send{.body = key};
  AppendProperty(send.properties, property::kTransactionPrepared, "true");
  AppendProperty(send.properties, property::kProducerGroup, "P");
  AppendProperty(send.properties, property::kUniqueKey, key);
  send.properties += extra;
  send.sys_flag = static_cast<int32_t>(TransactionType::kPrepared);
  return send;
}

inline HalfMessage HalfMessageOf(const std::string& key, const proto::Command& reply) {
  EXPECT_EQ(reply.code, proto::ResponseCode::kSuccess) << reply.remark;
  const auto header = proto::DecodeHeader<proto::SendMessageResponseHeader>(reply);
  EXPECT_TRUE(header.ok() && header->transaction_id == key);
  const auto id = DecodeOffsetMessageId(header.ok() ? header->msg_id : "");
  if (!id.ok()) return {key};
  return {key, header->queue_offset, id->log_offset.value};
}

inline proto::EndTransactionRequestHeader EndHeader(const HalfMessage& half, int32_t outcome) {
  proto::EndTransactionRequestHeader header;
  header.producer_group = "P";
  header.tran_state_table_offset = half.queue_offset;
  header.commit_log_offset = half.log_offset;
  header.commit_or_rollback = outcome;
  header.msg_id = half.key;
  return header;
}

// The rollback of a checker that has not found the local transaction.
inline proto::Command RollbackByCheck(const HalfMessage& half) {
  auto header = EndHeader(half, kRollback);
  header.from_transaction_check = true;
  return proto::MakeRequest(proto::RequestCode::kEndTransaction, header);
}

// Builds the producer's response to a transaction check.
inline proto::Command CheckResponse(const proto::Command& check, int32_t outcome) {
  const auto check_header = proto::DecodeHeader<proto::CheckTransactionStateRequestHeader>(check);
  EXPECT_TRUE(check_header.ok());
  if (!check_header.ok()) return {};
  auto header = EndHeader(
      {check_header->msg_id, check_header->tran_state_table_offset, check_header->commit_log_offset},
      outcome);
  header.from_transaction_check = true;
  return proto::MakeRequest(proto::RequestCode::kEndTransaction, header);
}

inline proto::Command ProducerHeartbeat() {
  proto::HeartbeatData data;
  data.client_id = "producer";
  data.producer_data_set.push_back({.group_name = "P"});
  proto::Command heartbeat =
      proto::MakeRequest(proto::RequestCode::kHeartBeat, proto::HeartbeatRequestHeader{});
  heartbeat.body.emplace_back(proto::EncodeBody(data));
  return heartbeat;
}

}  // namespace orbitmq::broker
