// SPDX-License-Identifier: Apache-2.0
// Runs every request of the handler table against two brokers whose stores differ only in the contents of
// another user's messages. A response that differs has revealed something about those contents.
#include <memory>
#include <set>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "broker/handler_table.h"
#include "common/base/bytes.h"
#include "common/message/message_id.h"
#include "test/broker/access/access_fixture.h"
#include "test/broker/request_samples.h"
#include "test/broker/transaction/half_message.h"
#include "test/store/replace_body.h"

namespace orbitmq::broker::access {
namespace {

// The simulation is deterministic, so two instances agree in all sizes, positions and times.
class BrokerWithSecrets final : public AccessFixture {
 public:
  // The victim's topic, keys and bodies consist of `letter`. The spy has `extra_rights` besides all rights on
  // its own topic and group.
  BrokerWithSecrets(char letter, AclEntries extra_rights) {
    Start(Secured());
    const std::string secret(8, letter);
    for (const char* topic : {"mine", "aaaaaaaa", "bbbbbbbb"}) EXPECT_EQ(CreateTopic(topic).code, 0);
    extra_rights.insert(extra_rights.end(), {Allow("Topic:mine", "All"), Allow("Group:ours", "All")});
    spy_ = NewUser("spy", std::move(extra_rights));
    const auto victim = NewUser("victim", {Allow("Topic:*", "Pub")});
    PlantForgedHeads();
    SendArguments half = HalfArguments(secret);
    half.topic = secret;
    const std::string keys = StrCat("KEYS\001", secret, "\002TAGS\001", secret, "\002");
    for (const SendArguments& send :
         {SendArguments{.topic = secret, .body = secret, .properties = keys}, half,
          SendArguments{
              .topic = secret, .body = secret, .properties = keys + "TIMER_DELAY_SEC\001600\002"}}) {
      positions_.push_back(OffsetOf(victim->Call(SendRequest(send))));
    }
    positions_.push_back(positions_.back() + 1);
    Run(seconds(1));
  }

  // For each request, each of its header fields and each position: the response when the field holds the
  // position, as a number and as a message id. The keys are the victim's keys in one of the two stores.
  std::vector<std::string> Responses() {
    std::vector<std::string> values = {"aaaaaaaa"};
    for (const int64_t at : positions_)
      values.insert(values.end(), {StrCat(at), EncodeOffsetMessageId({{}, LogOffset{at}})});
    std::vector<std::string> responses;
    for (const HandlerRow& row : HandlerTable()) {
      const proto::Command request = OnOwnNames(row.request.code);
      responses.push_back(Ask(request, "as it is"));
      for (const auto& [key, sample] : request.ext.entries()) {
        for (const std::string& value : values) {
          proto::Command probe = request;
          probe.ext.Set(key, value);
          responses.push_back(Ask(std::move(probe), StrCat(key, "=", value)));
        }
      }
    }
    return responses;
  }

 private:
  void TestBody() override {}

  static int64_t OffsetOf(const proto::Command& reply) {
    EXPECT_EQ(reply.code, 0) << reply.remark;
    return DecodeOffsetMessageId(*reply.ext.Find("msgId"))->log_offset.value;
  }

  // Stores a body of record heads whose own bodies reach into the message that is stored next, so that bytes
  // of that message are decoded as their topic lengths.
  void PlantForgedHeads() {
    constexpr int32_t kHeadBytes = 88;
    constexpr int32_t kTargets[] = {8, kHeadBytes, kHeadBytes + 10};  // The CRC, the body and the topic.
    const auto send = [this](const std::string& body) {
      return OffsetOf(spy_->Call(SendRequest({.topic = "mine", .body = body})));
    };
    const std::string filler(std::size(kTargets) * kHeadBytes, 'x');
    const int64_t first = send(filler);
    const int64_t record_bytes = send(filler) - first;
    const int64_t carrier = first + record_bytes;
    std::string heads;
    for (const int32_t target : kTargets) {
      const int64_t at = carrier + kHeadBytes + std::ssize(heads);
      const auto body_bytes = static_cast<int32_t>(carrier + record_bytes + target - at - kHeadBytes);
      ByteWriter out(heads);
      out.Write<int32_t>(kHeadBytes + body_bytes + 2);
      out.Write(static_cast<uint32_t>(RecordMagic::kV2));
      out.WriteBytes(std::string(20, '\0'));
      out.Write(at);
      out.WriteBytes(std::string(48, '\0'));
      out.Write(body_bytes);
      positions_.push_back(at);
    }
    store::ReplaceBody(broker_env_->files(), Options().store_path_root_dir, {carrier}, heads);
  }

  static proto::Command OnOwnNames(int32_t code) {
    const net::SampleRequest sample = samples::kSamples.at(code)(code);
    proto::Command request = sample.command;
    for (const auto& [key, value] : sample.command.ext.entries()) {
      if (sample.expected.topics.contains(value)) request.ext.Set(key, "mine");
      if (sample.expected.groups.contains(value)) request.ext.Set(key, "ours");
    }
    if (code == RequestCode::kViewMessageById) request.ext.Set("topic", "");  // It matches every record.
    // A request that neither commits nor rolls back gets no response.
    if (code == RequestCode::kEndTransaction) request.ext.Set("commitOrRollback", StrCat(kRollback));
    return request;
  }

  std::string Ask(proto::Command request, std::string_view variation) {
    std::string text = StrCat(proto::RequestCodeName(request.code), " ", variation, ": ");
    const auto reply = spy_->CallAsync(std::move(request), seconds(1));
    EXPECT_TRUE(scheduler_.RunUntil(scheduler_.now() + seconds(2), [&] { return reply->has_value(); }));
    StrAppend(text, (*reply)->code, " ", (*reply)->remark, " ", ToHex((*reply)->JoinedBody().view()));
    for (const auto& [key, value] : (*reply)->ext.entries()) StrAppend(text, " ", key, "=", value);
    return text;
  }

  std::unique_ptr<Caller> spy_;
  std::vector<int64_t> positions_;  // Of the forged heads, of the victim's records, and within a record.
};

// The first response that differs for each request code.
std::vector<std::string> RevealingResponses(const AclEntries& extra_rights) {
  const std::vector<std::string> one = BrokerWithSecrets('a', extra_rights).Responses();
  const std::vector<std::string> other = BrokerWithSecrets('b', extra_rights).Responses();
  EXPECT_GT(one.size(), 4000u);
  std::set<std::string> requests;
  std::vector<std::string> differences;
  for (size_t i = 0; i < one.size(); ++i) {
    if (one[i] != other.at(i) && requests.insert(one[i].substr(0, one[i].find(' '))).second)
      differences.push_back(one[i]);
  }
  return differences;
}

TEST(IsolationTest, EveryRequest_RevealsNothingOfOtherUsersMessages) {
  EXPECT_EQ(RevealingResponses({}), std::vector<std::string>());
}

TEST(IsolationTest, UserWhoMayReadTheMessages_SeesTheDifference) {
  const std::string revealed = Join(RevealingResponses({Allow("Topic:*", "Get")}), "\n");
  EXPECT_NE(revealed.find("VIEW_MESSAGE_BY_ID"), std::string::npos) << revealed;
}

}  // namespace
}  // namespace orbitmq::broker::access
