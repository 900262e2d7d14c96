// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <algorithm>
#include <cstdio>
#include <future>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "common/base/strings.h"
#include "common/message/message_properties.h"
#include "remoting/transport/real_env.h"
#include "store/api/message_store.h"
#include "test/common/temp_directory.h"
#include "tools/mqstore/dump.h"
#include "tools/mqstore/repair.h"
#include "tools/mqstore/verify.h"

namespace orbitmq::tools {

inline constexpr int64_t kSegmentBytes = 16 * 1024;

class MqstoreTest : public testing::Test {
 protected:
  MqstoreTest() : env_(net::NewRealEnv(NullLogger())) {
    options_.root = directory_ / "store";
    options_.segment_bytes = kSegmentBytes;
    options_.queue_file_units = 30;
    options_.index_slots = 100;
    options_.index_entries = 400;
    options_.disk_ratio_reject = options_.disk_ratio_force = options_.disk_ratio_max = 1.0;
    location_.root = options_.root;
  }

  void OpenStore() {
    auto opened = store::MessageStore::Open(*env_, options_, nullptr);
    ASSERT_TRUE(opened.ok()) << opened.status().ToString();
    store_ = *std::move(opened);
  }
  void CloseStore() {
    const Status closed = store_->Close(std::chrono::seconds(30));
    ASSERT_TRUE(closed.ok()) << closed.ToString();
    store_.reset();
  }
  void DeleteTopic(const std::string& topic) {
    auto done = std::make_shared<std::promise<Status>>();
    store_->DeleteTopic(topic, [done](const Result<Done>& result) { done->set_value(result.status()); });
    const Status deleted = done->get_future().get();
    EXPECT_TRUE(deleted.ok()) << deleted.ToString();
  }
  LogOffset Append(const std::string& topic, QueueId queue, const std::string& body,
                   const std::string& key = "") {
    std::string properties;
    AppendProperty(properties, property::kTags, "tag");
    if (!key.empty()) AppendProperty(properties, property::kKeys, key);
    RecordFields fields;
    fields.topic = topic;
    fields.queue_id = queue;
    fields.born_time = FromEpochMillis(1700000000000);
    fields.born_host = *ParseHostAddress("10.1.2.3", 50000);
    fields.store_host = *ParseHostAddress("127.0.0.1", 10911);
    fields.body = body;
    fields.properties = properties;
    RecordDraft draft;
    EXPECT_TRUE(AppendRecord(fields, draft).ok());
    return Append({topic, queue}, std::move(draft));
  }
  LogOffset Append(QueueKey queue, RecordDraft draft) {
    auto done = std::make_shared<std::promise<LogOffset>>();
    store_->Append({.queue = std::move(queue), .draft = std::move(draft), .done = [done](auto result) {
                      done->set_value(result.ok() ? result->log_offsets[0] : LogOffset{-1});
                    }});
    const LogOffset at = done->get_future().get();
    EXPECT_GE(at.value, 0);
    return at;
  }
  // Writes three segments with two topics and keys, and closes the store cleanly.
  void CreateStore() {
    OpenStore();
    for (int i = 0; i < 120; ++i) {
      offsets_.push_back(Append(i % 3 == 0 ? "Alpha" : "Beta", i % 2,
                                StrCat("body-", i, std::string(200, 'x')), StrCat("key", i)));
    }
    CloseStore();
  }
  std::vector<std::string> Bodies(const std::string& topic, QueueId queue) {
    std::vector<std::string> bodies;
    const auto range = store_->Range({topic, queue});
    for (QueueOffset at = range ? range->min : QueueOffset{0}; range && at < range->max;) {
      const auto slice = store_->Read({topic, queue}, at, {}, nullptr);
      for (const auto& record : slice.records) {
        const auto view = DecodeMessage(record.view(), BodyCheck::kVerifyCrc);
        if (view.ok()) bodies.emplace_back(view->body.substr(0, view->body.find('x')));
      }
      at = std::max(slice.next_begin, at + 1);
    }
    return bodies;
  }

  std::string SegmentPath(LogOffset at) {
    char name[32];
    std::snprintf(name, sizeof(name), "%020lld",
                  static_cast<long long>(at.value / kSegmentBytes * kSegmentBytes));
    return options_.root + "/commitlog/" + name;
  }
  void Overwrite(const std::string& path, uint64_t at, std::string_view bytes) {
    auto file = env_->files().Open(path, OpenMode::kReadWrite);
    ASSERT_TRUE(file.ok()) << file.status().ToString();
    const std::string_view pieces[] = {bytes};
    ASSERT_TRUE((*file)->WriteAt(at, pieces).ok());
  }
  void OverwriteLog(LogOffset at, std::string_view bytes) {
    Overwrite(SegmentPath(at), static_cast<uint64_t>(at.value % kSegmentBytes), bytes);
  }

  std::unique_ptr<StoreDirectory> OpenDirectory() {
    auto opened = StoreDirectory::Open(env_->files(), NullLogger(), location_);
    EXPECT_TRUE(opened.ok()) << opened.status().ToString();
    return opened.ok() ? *std::move(opened) : nullptr;
  }
  VerifyResult Verify() {
    const auto directory = OpenDirectory();
    auto result = VerifyStore(*directory);
    EXPECT_TRUE(result.ok()) << result.status().ToString();
    return *std::move(result);
  }
  static std::string FindingsText(const VerifyResult& result) {
    std::string text;
    for (const Finding& finding : result.findings.list()) text += FindingText(finding) + "\n";
    return text;
  }
  // Verifies and repairs the store; returns the repair plan.
  std::string Repair(StoreRepair::Rebuild rebuild = StoreRepair::Rebuild::kIfNeeded) {
    auto directory = OpenDirectory();
    auto found = VerifyStore(*directory);
    EXPECT_TRUE(found.ok());
    StoreRepair repair(*env_, location_, *found);
    auto plan = repair.Plan(*directory, rebuild);
    if (!plan.ok()) return plan.status().ToString();
    if (plan->empty()) return "";
    const Status done = repair.Run(*directory);
    EXPECT_TRUE(done.ok()) << done.ToString();
    backup_directory_ = repair.backup_directory();
    return Join(*plan, "\n");
  }
  std::string DumpText(const DumpFilter& filter, BodyForm form = BodyForm::kText) {
    const std::string path = directory_ / "dump.jsonl";
    std::FILE* out = std::fopen(path.c_str(), "w");
    const auto directory = OpenDirectory();
    const auto result = DumpStore(*directory, filter, form, out);
    std::fclose(out);
    EXPECT_TRUE(result.ok()) << result.status().ToString();
    corrupt_ranges_ = result->corrupt_ranges;
    return *ReadWholeFile(env_->files(), path, 1 << 24);
  }
  static int64_t Lines(const std::string& text) { return std::count(text.begin(), text.end(), '\n'); }

  TempDirectory directory_;
  std::unique_ptr<Env> env_;
  store::StoreOptions options_;
  StoreLocation location_;
  std::unique_ptr<store::MessageStore> store_;
  std::vector<LogOffset> offsets_;
  std::string backup_directory_;
  int64_t corrupt_ranges_ = 0;  // Found by the last dump.
};

}  // namespace orbitmq::tools
