// SPDX-License-Identifier: Apache-2.0
// Startup on a data directory in which Apache's broker used features that OrbitMQ lacks.
#include <string>

#include "common/base/strings.h"
#include "remoting/protocol/bodies/topics/unsupported_topics.h"
#include "test/broker/broker_fixture.h"

namespace orbitmq::broker {
namespace {

constexpr char kCompactedTopicTable[] =
    R"({"topicConfigTable":{"Prices":{"topicName":"Prices","attributes":{"cleanup.policy":"COMPACTION"}}}})";

class ApacheStoreTest : public BrokerFixture {
 protected:
  ApacheStoreTest() { StartProcess(); }
  void Write(const std::string& name, std::string_view text) {
    const std::string path = "/data/" + name;
    ASSERT_TRUE(broker_env_->files().CreateDirectories(path.substr(0, path.rfind('/'))).ok());
    ASSERT_TRUE(WriteFileAtomically(broker_env_->files(), path, text).ok());
  }
};

TEST_F(ApacheStoreTest, UnsupportedContent_FailsStartupBeforeAnyWrite) {
  const struct {
    const char* file;
    const char* text;
    const char* error;
  } cases[] = {
      {"config/topics.json", kCompactedTopicTable, "the compacted topic Prices"},
      {"config/topics.json", R"({"topicConfigTable":{"Chat":{"attributes":{"message.type":"LITE"}}}})",
       "enableMultiDispatch=true to serve the lite topics of the parent topic Chat"},
      {"config/topicQueueMapping.json", R"({"topicQueueMappingInfoMap":{"S":{"hostedQueues":{0:[]}}}})",
       "the static topic S"},
      {"config/tieredStoreMetadata.json", R"({"topicMetadataTable":{"Old":{}}})", "the tiered topic Old"},
      {"config/topics/000004.log", "x", "/data/config/topics: "},
      {"config/subscriptionGroups/000009.sst", "x", "/data/config/subscriptionGroups: "},
      {"config/consumerOffsets/000009.sst", "x", "rocksDBConfigToJson"},
      {"config/metadata/000009.sst", "x", "/data/config/metadata: "},
      {"config/rdb/000009.sst", "x", "/data/config/rdb: "},
      {"kvStore/000004.log", "x", "acknowledge all messages"},
  };
  for (const auto& [file, text, error] : cases) {
    Write(file, text);
    const Status started = TryStart();
    ASSERT_EQ(started.code(), StatusCode::kNotSupported) << file << ": " << started.ToString();
    EXPECT_NE(started.text().find(error), std::string::npos) << started.text();
    EXPECT_FALSE(broker_env_->files().Exists("/data/lock"));
    ASSERT_TRUE(broker_env_->files().Remove(StrCat("/data/", file)).ok());
  }
}

TEST_F(ApacheStoreTest, UnusedFeatures_DoNotPreventStartup) {
  Write("config/topics.json", R"({"topicConfigTable":{"LITE":{"topicName":"LITE"}}})");
  Write("config/topicQueueMapping.json", R"({"topicQueueMappingInfoMap":{}})");
  Write("config/tieredStoreMetadata.json", R"({"topicMetadataTable":{}})");
  Write("kvStore/CURRENT", "MANIFEST-000005\n");
  Write("kvStore/000004.log", "");
  Write("rocksdbstore/000004.log", "x");
  EXPECT_EQ(TryStart().ToString(), Status().ToString());
}

TEST_F(ApacheStoreTest, LiteParent_IsServedAtLevelOne) {
  Write("config/topics.json",
        R"({"topicConfigTable":{"T":{"topicName":"T","attributes":{"message.type":"LITE"}}}})");
  BrokerOptions options = Options();
  options.enable_lmq = options.enable_multi_dispatch = true;
  ASSERT_EQ(TryStart(options).ToString(), Status().ToString());
  ASSERT_EQ(Send({.properties = "__LITE_TOPIC\1a\2"}).code, 0);
  Run(std::chrono::seconds(1));
  EXPECT_EQ(PullAll("%LMQ%$T$a").size(), 1u);
}

TEST_F(ApacheStoreTest, FixedSlave_StartsWithTheTopicsThatItCopied) {
  Write("config/topics.json", kCompactedTopicTable);
  BrokerOptions options = Options();
  options.broker_role = BrokerRole::kSlave;
  options.broker_id = 1;
  EXPECT_EQ(TryStart(options).ToString(), Status().ToString());
}

TEST(UnsupportedTopicsTest, MastersTable_NamesTheFirstTen) {
  proto::TopicConfigAndMappingSerializeWrapper table;
  table.topic_config_table["plain"].attributes = {{"cleanup.policy", "DELETE"}};
  EXPECT_EQ(proto::DescribeUnsupportedTopicsOf(table), "");
  table.topic_config_table["a"].attributes = {{"cleanup.policy", "COMPACTION"}};
  table.topic_config_table["lite"].attributes = {{"message.type", "LITE"}};
  table.topic_queue_mapping_detail_map["b"] = {};
  EXPECT_EQ(proto::DescribeUnsupportedTopicsOf(table), "the compacted topic a, the static topic b");
  for (int i = 0; i < 10; ++i) table.topic_queue_mapping_detail_map[StrCat("c", i)] = {};
  EXPECT_TRUE(proto::DescribeUnsupportedTopicsOf(table).ends_with("c7 and 2 more"));
}

}  // namespace
}  // namespace orbitmq::broker
