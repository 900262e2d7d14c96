// SPDX-License-Identifier: Apache-2.0
// Benchmarks the store in isolation, and the raw disk and memory of this machine in the same run. Each run
// takes every measurement once, so repeated runs are interleaved. The table shows the median and the range.
//
// usage: commit_log_bench --dir=DIRECTORY [--runs=5] [--records=600000] [--sync_rounds=400] [--threads]
#include <algorithm>
#include <cinttypes>
#include <cstdio>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include <gflags/gflags.h>

#include "bench/disk_limits.h"
#include "bench/store_load.h"
#include "common/base/strings.h"
#include "common/env/log_sinks.h"
#include "remoting/transport/real_env.h"

DEFINE_string(dir, "", "existing directory on the disk to measure; temporary files are created under it");
DEFINE_int32(runs, 1, "number of interleaved runs; results are reported as median and range");
DEFINE_int64(records, 600000, "number of records for the async append, which also form the backlog");
DEFINE_int32(sync_rounds, 400, "number of syncs per queue depth, for the store and for the raw disk");
DEFINE_int64(body_bytes, 1024, "message body size in bytes");
DEFINE_int64(segment_bytes, 1073741824, "commit log segment size in bytes");
DEFINE_int64(machine_mib, 256, "MiB to write sequentially; the memory test copies four times as much");
DEFINE_double(rate, 20000, "records per second in the fixed-rate parts (beside, deletion)");
DEFINE_double(rate_seconds, 3, "duration of each fixed-rate measurement, in seconds");
DEFINE_int32(deleted, 2, "number of full segments to delete while producers run");
DEFINE_string(
    only, "",
    "comma-separated parts to run: machine, sync, async, cold, beside, deletion (async creates the backlog)");
DEFINE_bool(threads, false, "print CPU time per thread");

namespace orbitmq::bench {
namespace {

constexpr int64_t kMiB = int64_t{1} << 20;
constexpr int kDepths[] = {1, 8, 64, 512};
constexpr FileLayout kLayouts[] = {FileLayout::kSparse, FileLayout::kAllocated, FileLayout::kZeroed};
constexpr int kAlternations = 10;
constexpr Duration kCleanInterval = std::chrono::milliseconds(300);

// Metrics by name, printed in the order in which they were first added.
class Metrics final {
 public:
  void Add(const std::string& name, double value) {
    if (!values_.contains(name)) order_.push_back(name);
    values_[name].push_back(value);
  }
  void Print() const {
    std::printf("\n| metric | median | range |\n|---|---|---|\n");
    for (const std::string& name : order_) {
      std::vector<double> sorted = values_.at(name);
      std::sort(sorted.begin(), sorted.end());
      std::printf("| %s | %s | %s - %s |\n", name.c_str(), Text(sorted[sorted.size() / 2]).c_str(),
                  Text(sorted.front()).c_str(), Text(sorted.back()).c_str());
    }
  }

 private:
  static std::string Text(double value) {
    char text[64];
    std::snprintf(text, sizeof(text), value >= 1000 ? "%.0f" : value >= 10 ? "%.1f" : "%.2f", value);
    return text;
  }
  std::vector<std::string> order_;
  std::map<std::string, std::vector<double>> values_;
};

class CommitLogBench final {
 public:
  CommitLogBench(Env& env, std::string root)
      : env_(env),
        root_(std::move(root)),
        loop_(env.NewExecutor({.name = "bench-io", .kind = ExecutorKind::kCpu})) {}

  Status Run();
  void Print() const { metrics_.Print(); }

 private:
  Status MeasureMachine();
  Status MeasureSync();
  Status MeasureDepth(AppendLoad& load, int depth);
  Status MeasureAsync();
  Status MeasureCold();
  Status MeasureWithReader();
  Status MeasureDeletion();
  Status Open(store::FlushMode mode, int64_t retention_bytes = 0);
  Status Close();
  // Flushes the files of the closed store and evicts them from the page cache.
  Status DropCache(const std::string& directory);
  Status RemoveAll(const std::string& directory);
  Status CheckLoad(const LoadResult& result);
  void PrintThreadTimes(const std::string& label, const LoadResult& result) const;
  int64_t record_bytes() const { return record_bytes_; }

  Env& env_;
  const std::string root_;
  std::unique_ptr<Executor> loop_;
  std::unique_ptr<store::MessageStore> store_;
  Metrics metrics_;
  int64_t record_bytes_ = 1024 + 240;
};

Status CommitLogBench::Open(store::FlushMode mode, int64_t retention_bytes) {
  store::StoreOptions options;
  options.root = root_ + "/store";
  options.flush_mode = mode;
  options.segment_bytes = FLAGS_segment_bytes;
  options.retention_bytes = retention_bytes;
  if (retention_bytes > 0) options.clean_interval = kCleanInterval;
  auto opened = store::MessageStore::Open(env_, options, {});
  if (!opened.ok()) return opened.status();
  store_ = *std::move(opened);
  return {};
}

Status CommitLogBench::Close() {
  Status closed = store_->Close(std::chrono::seconds(60));
  store_.reset();
  return closed;
}

Status CommitLogBench::DropCache(const std::string& directory) {
  auto entries = env_.files().List(directory);
  if (!entries.ok()) return entries.status();
  for (const DirEntry& entry : *entries) {
    const std::string path = directory + "/" + entry.name;
    if (entry.is_directory) {
      if (Status s = DropCache(path); !s.ok()) return s;
      continue;
    }
    auto file = env_.files().Open(path, OpenMode::kReadWrite);
    if (!file.ok()) return file.status();
    if (Status s = (*file)->Sync(); !s.ok()) return s;
    (*file)->Advise(0, entry.size, Access::kDontNeed);
  }
  return {};
}

Status CommitLogBench::RemoveAll(const std::string& directory) {
  auto entries = env_.files().List(directory);
  if (!entries.ok()) return entries.status().code() == StatusCode::kNotFound ? Status() : entries.status();
  for (const DirEntry& entry : *entries) {
    const std::string path = directory + "/" + entry.name;
    Status s = entry.is_directory ? RemoveAll(path) : env_.files().Remove(path);
    if (!s.ok()) return s;
  }
  return env_.files().Remove(directory);
}

Status CommitLogBench::CheckLoad(const LoadResult& result) {
  if (result.failed == 0) return {};
  return {StatusCode::kUnknown, StrCat(result.failed, " of ", result.records,
                                       " operations failed; first error: ", result.first_failure)};
}

void CommitLogBench::PrintThreadTimes(const std::string& label, const LoadResult& result) const {
  if (!FLAGS_threads || result.records == 0) return;
  std::printf("%s, CPU us per record:", label.c_str());
  for (const auto& [name, nanos] : result.cpu) {
    std::printf(" %s %.2f", name.c_str(),
                static_cast<double>(nanos) / 1e3 / static_cast<double>(result.records));
  }
  std::printf("\n");
}

Status CommitLogBench::MeasureMachine() {
  DiskLimits limits(env_.files(), env_.clock(), root_);
  auto sequential = limits.SequentialWrite(FLAGS_machine_mib * kMiB);
  if (!sequential.ok()) return sequential.status();
  metrics_.Add("machine: sequential write, MB/s", *sequential);
  metrics_.Add("machine: memory copy, MB/s", limits.MemoryCopy(4 * FLAGS_machine_mib * kMiB));
  for (const int depth : kDepths) {
    for (const FileLayout layout : kLayouts) {
      auto cost = limits.MeasureSync(layout, record_bytes() * depth, FLAGS_sync_rounds / kAlternations);
      if (!cost.ok()) return cost.status();
      const std::string label = StrCat("machine: ", depth, " records, ", NameOf(layout), " file: ");
      metrics_.Add(label + "write p50, us", cost->write_us.QuantileMicros(0.5));
      metrics_.Add(label + "fdatasync p50, us", cost->sync_us.QuantileMicros(0.5));
    }
  }
  for (const FileLayout layout : kLayouts) {
    auto small = limits.MeasureSync(layout, 4096, FLAGS_sync_rounds);
    if (!small.ok()) return small.status();
    auto large = limits.MeasureSync(layout, kMiB, static_cast<int>(FLAGS_machine_mib));
    if (!large.ok()) return large.status();
    const std::string label = StrCat("machine: synced appends, ", NameOf(layout), " file: ");
    metrics_.Add(label + "4 KiB, us", small->total_us_mean());
    metrics_.Add(label + "1 MiB, MB/s", kMiB / large->total_us_mean());
  }
  return {};
}

Status CommitLogBench::MeasureSync() {
  if (Status s = Open(store::FlushMode::kSync); !s.ok()) return s;
  AppendLoad load(env_, *loop_, *store_);
  (void)load.Run({.records = 2000, .in_flight = 64, .body_bytes = static_cast<size_t>(FLAGS_body_bytes)});
  for (const int depth : kDepths) {
    if (Status s = MeasureDepth(load, depth); !s.ok()) return s;
  }
  if (Status s = Close(); !s.ok()) return s;
  return RemoveAll(root_ + "/store");
}

// Alternates between the raw disk and the store, so that other load on the disk affects both equally.
Status CommitLogBench::MeasureDepth(AppendLoad& load, int depth) {
  DiskLimits limits(env_.files(), env_.clock(), root_);
  const int rounds = FLAGS_sync_rounds / kAlternations;
  const int64_t flushes = store_->stats().flush_count;
  SyncCost raw;
  LoadResult all;
  for (int i = 0; i < kAlternations; ++i) {
    auto cost = limits.MeasureSync(FileLayout::kSparse, record_bytes() * depth, rounds);
    if (!cost.ok()) return cost.status();
    raw.Merge(*cost);
    const LoadResult part = load.Run({.records = int64_t{rounds} * depth,
                                      .in_flight = depth,
                                      .body_bytes = static_cast<size_t>(FLAGS_body_bytes)});
    if (Status s = CheckLoad(part); !s.ok()) return s;
    all.Merge(part);
  }
  const double p50 = all.latency.QuantileMicros(0.5);
  const std::string label = StrCat("sync append, ", depth, " in flight: ");
  metrics_.Add(label + "records/s", all.per_second());
  metrics_.Add(label + "p50, us", p50);
  metrics_.Add(label + "p99, us", all.latency.QuantileMicros(0.99));
  metrics_.Add(label + "CPU us per record, all threads", all.cpu_us_per_record());
  metrics_.Add(label + "records per fdatasync",
               static_cast<double>(all.records) /
                   static_cast<double>(std::max<int64_t>(1, store_->stats().flush_count - flushes)));
  metrics_.Add(label + "raw write + fdatasync of the same bytes, mean, us", raw.total_us_mean());
  metrics_.Add(label + "raw fdatasync p50, us", raw.sync_us.QuantileMicros(0.5));
  metrics_.Add(label + "p50 / raw fdatasync p50", p50 / raw.sync_us.QuantileMicros(0.5));
  metrics_.Add(label + "rate / (in flight / raw write + fdatasync)",
               all.per_second() / (depth * 1e6 / raw.total_us_mean()));
  PrintThreadTimes(label, all);
  return {};
}

Status CommitLogBench::MeasureAsync() {
  if (Status s = Open(store::FlushMode::kAsync); !s.ok()) return s;
  AppendLoad load(env_, *loop_, *store_);
  (void)load.Run({.records = 20000, .in_flight = 512, .body_bytes = static_cast<size_t>(FLAGS_body_bytes)});
  const LoadResult appended = load.Run(
      {.records = FLAGS_records, .in_flight = 512, .body_bytes = static_cast<size_t>(FLAGS_body_bytes)});
  if (Status s = CheckLoad(appended); !s.ok()) return s;
  metrics_.Add("async append: records/s", appended.per_second());
  metrics_.Add("async append: p50, us", appended.latency.QuantileMicros(0.5));
  metrics_.Add("async append: p99, us", appended.latency.QuantileMicros(0.99));
  metrics_.Add("async append: CPU us per record, all threads", appended.cpu_us_per_record());
  metrics_.Add("async append: waits for the next segment",
               static_cast<double>(store_->stats().segment_waits));
  PrintThreadTimes("async append", appended);
  const LoadResult single =
      load.Run({.records = 20000, .in_flight = 1, .body_bytes = static_cast<size_t>(FLAGS_body_bytes)});
  metrics_.Add("async append, 1 in flight: p50, us", single.latency.QuantileMicros(0.5));
  metrics_.Add("async append, 1 in flight: CPU us per record", single.cpu_us_per_record());
  const store::MessageStore::Stats stats = store_->stats();
  metrics_.Add("log bytes per record",
               static_cast<double>(stats.append_bytes) / static_cast<double>(stats.append_count));
  record_bytes_ = stats.append_bytes / stats.append_count;
  const int64_t hot = 200 * kMiB / record_bytes();
  const LoadResult read = ReadBacklog(env_, *store_, {.records_max = std::min(hot, FLAGS_records)});
  metrics_.Add("read hot: records/s", read.per_second());
  metrics_.Add("read hot: 32 records p50, us", read.latency.QuantileMicros(0.5));
  metrics_.Add("read hot: 32 records p99, us", read.latency.QuantileMicros(0.99));
  metrics_.Add("read hot: CPU us per record", read.cpu_us_per_record());
  return Close();
}

Status CommitLogBench::MeasureCold() {
  if (Status s = DropCache(root_ + "/store"); !s.ok()) return s;
  if (Status s = Open(store::FlushMode::kAsync); !s.ok()) return s;
  const LoadResult read = ReadBacklog(env_, *store_, {.records_max = FLAGS_records / 2});
  metrics_.Add("read cold: records/s", read.per_second());
  metrics_.Add("read cold: 32 records p50, us", read.latency.QuantileMicros(0.5));
  metrics_.Add("read cold: 32 records p99, us", read.latency.QuantileMicros(0.99));
  metrics_.Add("read cold: CPU us per record", read.cpu_us_per_record());
  return Close();
}

// Producers at a fixed rate, with and without a concurrent reader of a cold backlog.
Status CommitLogBench::MeasureWithReader() {
  const AppendPlan plan{.topic = "beside",
                        .records = static_cast<int64_t>(FLAGS_rate * FLAGS_rate_seconds),
                        .in_flight = 1 << 14,
                        .rate = FLAGS_rate,
                        .body_bytes = static_cast<size_t>(FLAGS_body_bytes)};
  const auto reader = env_.NewExecutor({.name = "bench-read", .kind = ExecutorKind::kMayBlock});
  for (const bool reading : {false, true}) {
    if (Status s = DropCache(root_ + "/store"); !s.ok()) return s;
    if (Status s = Open(store::FlushMode::kAsync); !s.ok()) return s;
    std::atomic<bool> stop{false};
    std::atomic<bool> stopped{!reading};
    LoadResult read;
    if (reading) {
      reader->Post([&] {
        while (!stop) {
          // Evict what the previous pass read, because a real backlog is read only once.
          (void)DropCache(root_ + "/store/commitlog");
          LoadResult more = ReadBacklog(env_, *store_, {.records_max = FLAGS_records / 2, .stop = &stop});
          read.records += more.records;
          read.seconds += more.seconds;
        }
        stopped = true;
        stopped.notify_one();
      });
    }
    AppendLoad load(env_, *loop_, *store_);
    const LoadResult result = load.Run(plan);
    stop = true;
    stopped.wait(false);
    if (Status s = CheckLoad(result); !s.ok()) return s;
    const std::string label = reading ? "producers with a backlog reader: " : "producers alone: ";
    metrics_.Add(label + "p50, us", result.latency.QuantileMicros(0.5));
    metrics_.Add(label + "p99, us", result.latency.QuantileMicros(0.99));
    if (reading) metrics_.Add(label + "backlog records/s", read.per_second());
    if (Status s = Close(); !s.ok()) return s;
  }
  return {};
}

// Producers at a fixed rate, with and without concurrent deletion of full segments.
Status CommitLogBench::MeasureDeletion() {
  const AppendPlan filling{.topic = "old",
                           .records = FLAGS_deleted * (FLAGS_segment_bytes / record_bytes() + 1),
                           .in_flight = 512,
                           .body_bytes = static_cast<size_t>(FLAGS_body_bytes)};
  const AppendPlan plan{.topic = "young",
                        .records = static_cast<int64_t>(FLAGS_rate * FLAGS_rate_seconds),
                        .in_flight = 1 << 14,
                        .rate = FLAGS_rate,
                        .body_bytes = static_cast<size_t>(FLAGS_body_bytes)};
  if (Status s = Open(store::FlushMode::kAsync); !s.ok()) return s;
  if (Status s = CheckLoad(AppendLoad(env_, *loop_, *store_).Run(filling)); !s.ok()) return s;
  if (Status s = Close(); !s.ok()) return s;
  for (const bool deleting : {false, true}) {
    if (Status s = Open(store::FlushMode::kAsync, deleting ? 1 : 0); !s.ok()) return s;
    const LogOffset before = store_->watermarks().min;
    const LoadResult result = AppendLoad(env_, *loop_, *store_).Run(plan);
    if (Status s = CheckLoad(result); !s.ok()) return s;
    const std::string label = deleting ? "producers during deletion: " : "producers without deletion: ";
    metrics_.Add(label + "p50, us", result.latency.QuantileMicros(0.5));
    metrics_.Add(label + "p99, us", result.latency.QuantileMicros(0.99));
    metrics_.Add(label + "max, us", result.latency.QuantileMicros(1));
    const int64_t deleted = (store_->watermarks().min - before) / FLAGS_segment_bytes;
    if (deleting) metrics_.Add(label + "segments deleted", static_cast<double>(deleted));
    if (Status s = Close(); !s.ok()) return s;
  }
  return {};
}

Status CommitLogBench::Run() {
  if (Status s = env_.files().CreateDirectories(root_); !s.ok()) return s;
  const std::pair<std::string_view, std::function<Status()>> parts[] = {
      {"machine", [this] { return MeasureMachine(); }},   {"sync", [this] { return MeasureSync(); }},
      {"async", [this] { return MeasureAsync(); }},       {"cold", [this] { return MeasureCold(); }},
      {"beside", [this] { return MeasureWithReader(); }}, {"deletion", [this] { return MeasureDeletion(); }},
  };
  Status status;
  for (const auto& [name, measure] : parts) {
    if (!FLAGS_only.empty() && StrCat(",", FLAGS_only, ",").find(StrCat(",", name, ",")) == std::string::npos)
      continue;
    status = measure();
    if (!status.ok()) break;
  }
  store_.reset();
  Status removed = RemoveAll(root_);
  return status.ok() ? removed : status;
}

int Main() {
  if (FLAGS_dir.empty() || FLAGS_runs < 1 || FLAGS_records < 1000 || FLAGS_sync_rounds < kAlternations ||
      FLAGS_machine_mib < 1 || FLAGS_rate <= 0) {
    std::fprintf(stderr,
                 "usage: commit_log_bench --dir=DIRECTORY [--runs=5] [--records=600000] [--sync_rounds=400]\n"
                 "DIRECTORY must exist on the disk to measure and have a few GiB free; see --help\n");
    return 2;
  }
  CallbackLogger log(LogLevel::kWarn, [](LogLevel, std::string_view line) {
    std::fprintf(stderr, "%.*s\n", static_cast<int>(line.size()), line.data());
  });
  const auto env = net::NewRealEnv(log);
  CommitLogBench bench(*env, StrCat(FLAGS_dir, "/commit_log_bench.", env->identity().pid));
  for (int run = 1; run <= FLAGS_runs; ++run) {
    if (Status s = bench.Run(); !s.ok()) {
      std::fprintf(stderr, "commit_log_bench: run %d: %s\n", run, s.ToString().c_str());
      return 1;
    }
    std::fprintf(stderr, "run %d of %d done\n", run, FLAGS_runs);
  }
  bench.Print();
  return 0;
}

}  // namespace
}  // namespace orbitmq::bench

int main(int argc, char** argv) {
  gflags::SetUsageMessage("benchmarks the message store against this machine's disk and memory limits");
  gflags::ParseCommandLineFlags(&argc, &argv, true);
  return orbitmq::bench::Main();
}
