// SPDX-License-Identifier: Apache-2.0
// Opens stores with mutated files: commit log, consume queues, key index and both checkpoints. Mutations are
// either raw bytes or single fields with the enclosing CRCs recomputed. For any input, Open must return a
// working store or a clear error.
#include "test/fuzz/fuzz_driver.h"
#include "test/fuzz/store_fields.h"
#include "test/store/store_fixture.h"

namespace orbitmq::store {
namespace {

// An input with this prefix is a script for MutateFields.
constexpr std::string_view kScript = "fields:";

void SetSmall(StoreHarness& harness) {
  harness.options.segment_bytes = 4096;
  harness.options.queue_file_units = 10;
  harness.options.index_slots = 10;
  harness.options.index_entries = 20;
}

FileSet MakeStore(StoreHarness::Loss loss) {
  StoreHarness harness(7);
  SetSmall(harness);
  harness.Open();
  for (int i = 0; i < 25; ++i) {
    harness.Append({.topic = StrCat("topic", i % 2),
                    .body = std::string(static_cast<size_t>(i * 9), 'b'),
                    .tags = "Tag",
                    .keys = StrCat("key", i % 3)});
  }
  harness.RunFor(std::chrono::seconds(6));
  for (int i = 0; i < 6; ++i)
    harness.Append({.topic = "topic0", .body = "after the checkpoint", .keys = "key0"});
  harness.RunFor(std::chrono::seconds(2));
  harness.Crash(loss);
  harness.StartProcess();
  FileSet files;
  for (const std::string& path : harness.disk().Files()) {
    auto content = ReadWholeFile(harness.files(), path, uint64_t{1} << 20);
    ORBITMQ_CHECK(content.ok(), "a file of the corpus cannot be read");
    files[path] = *std::move(content);
  }
  return files;
}

const FileSet& Original() {
  static const FileSet files = MakeStore(StoreHarness::Loss::kProcess);
  return files;
}

// Any other input is the concatenation of all files. A short input truncates the last files.
std::string Joined(const FileSet& files) {
  std::string all;
  for (const auto& [path, content] : files) all += content;
  return all;
}

void ReadEverything(StoreHarness& harness) {
  MessageStore& store = harness.store();
  for (const QueueKey& key : store.Queues()) {
    const auto range = store.Range(key);
    ORBITMQ_CHECK(range.has_value(), "a listed queue has no range");
    int64_t reads = 0;
    for (QueueOffset at = range->min; at < range->max && reads < 1000; ++reads) {
      const QueueSlice slice = store.Read(key, at, {}, nullptr);
      const bool waits = slice.next_begin == at && slice.blocked == Blocked::kUnreadable &&
                         harness.Logged("consumers will retry");
      ORBITMQ_CHECK(slice.next_begin > at || waits, "a read inside the queue stopped without an error");
      ORBITMQ_CHECK(slice.records.size() == static_cast<size_t>(slice.record_count),
                    "records are miscounted");
      at = waits ? at + 1 : slice.next_begin;
    }
    (void)store.OffsetAtTime(key, FromEpochMillis(1), TimeBoundary::kUpper);
    (void)store.Query(
        {.topic = key.topic, .key = "key1", .begin = FromEpochMillis(0), .end = FromEpochMillis(INT64_MAX)});
  }
  for (int64_t at = 0; at < 8192; at += 64) (void)store.ReadAt({at});
  (void)store.EarliestStoreTime();
}

fuzz::Outcome Run(std::string_view input) {
  StoreHarness harness(1);
  SetSmall(harness);
  harness.StartProcess();
  // The last byte selects whether the previous shutdown was clean.
  const bool clean = !input.empty() && (static_cast<unsigned char>(input.back()) & 1) != 0;
  FileSet files = Original();
  if (input.starts_with(kScript)) {
    MutateFields(files, input.substr(kScript.size()));
  } else {
    std::string_view rest = input;
    for (auto& [path, content] : files) {
      content = rest.substr(0, content.size());
      rest.remove_prefix(content.size());
    }
  }
  for (const auto& [path, content] : files) {
    const std::string_view piece[] = {content};
    if (clean && path.ends_with("/abort")) continue;
    (void)harness.files().CreateDirectories(path.substr(0, path.rfind('/')));
    auto file = harness.files().Open(path, OpenMode::kCreate);
    ORBITMQ_CHECK(file.ok() && (*file)->WriteAt(0, piece).ok(), "a mutated file cannot be written");
  }
  if (const Status opened = harness.TryOpen(); !opened.ok()) {
    ORBITMQ_CHECK(!opened.text().empty(), "the store was rejected without a reason");
    return fuzz::Outcome::kRejected;
  }
  ReadEverything(harness);
  const auto receipt = harness.Await(harness.Send({.topic = "fresh", .body = "works"}));
  ORBITMQ_CHECK(receipt.ok(), "a recovered store rejects appends");
  harness.WaitForDispatch();
  const auto record = harness.store().ReadAt(receipt->log_offsets[0]);
  ORBITMQ_CHECK(record.ok(), "a message stored after recovery cannot be read");
  (void)harness.Close();
  return fuzz::Outcome::kAccepted;
}

// The seeds: the unmodified files, and scripts that change one field in each kind of file.
std::vector<std::string> Corpus() {
  std::vector<std::string> corpus{Joined(Original())};
  for (char kind = 0; kind < 6; ++kind) {
    for (char field = 0; field < 17; field += 2) {
      std::string script(kScript);
      // Recompute both CRCs, and use a small operand.
      for (const char byte : {kind, char{3}, char{0}, static_cast<char>(field + 5), field, char{1}, char{0},
                              char{0}, char{0}, char{3}}) {
        script.push_back(byte);
      }
      corpus.push_back(std::move(script));
    }
  }
  return corpus;
}

}  // namespace
}  // namespace orbitmq::store

orbitmq::fuzz::FuzzCase orbitmq::fuzz::GetFuzzCase() { return {store::Corpus, store::Run}; }
