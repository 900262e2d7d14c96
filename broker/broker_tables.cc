// SPDX-License-Identifier: Apache-2.0
#include "broker/broker_tables.h"

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "broker/config/level_defaults.h"
#include "broker/delay/delay_queues.h"
#include "broker/metadata/saves.h"
#include "broker/pop/pop_service.h"
#include "broker/timer/timers.h"
#include "broker/transaction/transactions.h"
#include "common/base/strings.h"
#include "remoting/protocol/bodies/topics/batch_topics.h"
#include "remoting/protocol/bodies/topics/unsupported_topics.h"
#include "store/api/store_files.h"
#include "store/api/unsupported_content.h"

namespace orbitmq::broker {
namespace {

template <class Service>
Result<std::unique_ptr<MasterService>> LoadService(MasterService::Dependencies deps) {
  auto service = Service::Load(std::move(deps));
  if (!service.ok()) return service.status();
  return std::unique_ptr<MasterService>(*std::move(service));
}

struct ServiceRow {
  std::string_view executor;             // Executor name.
  std::string_view name;                 // For operators.
  std::optional<store::StoreFile> file;  // The file that Save writes.
  Result<std::unique_ptr<MasterService>> (*load)(MasterService::Dependencies deps);
  Urgency urgency = Urgency::kNormal;
};

// All master services. To add one, implement MasterService and add a row here.
constexpr ServiceRow kServices[] = {
    {"bk-delay", "delay levels", store::StoreFile::kDelayOffsets, LoadService<DelayQueues>,
     Urgency::kBackground},
    {"bk-trans", "transactions", store::StoreFile::kEndedTransactions, LoadService<Transactions>},
    {"bk-timer", "timers", store::StoreFile::kTimerCheckpoint, LoadService<Timers>, Urgency::kBackground},
    {"bk-pop", "pops", std::nullopt, LoadService<PopService>},
};

Result<std::unique_ptr<MasterServices>> LoadServices(const MasterService::Broker& broker) {
  const std::string root = broker.options.Get()->store_path_root_dir;
  auto services = std::make_unique<MasterServices>(broker.env, broker.options);
  for (const ServiceRow& row : kServices) {
    auto executor = broker.env.NewExecutor({std::string(row.executor), ExecutorKind::kMayBlock, row.urgency});
    const std::string path = row.file ? store::PathOf(root, *row.file) : std::string();
    auto service = row.load({broker, *executor, path, services->terms()});
    if (!service.ok()) return service.status();
    services->Add(std::string(row.name), std::move(executor), *std::move(service));
  }
  return services;
}

bool StaysSlave(const BrokerOptions& options) {
  return options.broker_role == BrokerRole::kSlave && !options.enable_controller_mode;
}

// Without enableLmq, the broker would reject all sends to lite topics.
Status CheckLiteTopicsAreEnabled(FileSystem& files, const BrokerOptions& options) {
  if (options.enable_lmq) return {};
  const std::string path = store::PathOf(options.store_path_root_dir, store::StoreFile::kTopics);
  const auto text = ReadFileOrBackup(files, path, limits::kTableFileBytesMax);
  const std::string parents = text.ok() ? proto::DescribeLiteParents(*text) : "";
  if (parents.empty()) return {};
  return {StatusCode::kNotSupported,
          StrCat(path, ": set enableLmq=true and enableMultiDispatch=true to serve the lite topics of ",
                 parents)};
}

Status CheckContentIsSupported(FileSystem& files, const BrokerOptions& options) {
  const std::string& root = options.store_path_root_dir;
  const auto found = store::FindUnsupportedContent(files, root, proto::DescribeUnsupportedTopics);
  if (!found.ok()) return found.status();
  std::vector<std::string> problems;
  for (const store::UnsupportedContent& content : *found) {
    // Such a slave must run to copy the table from which the operator has deleted those topics.
    if (content.file == store::StoreFile::kTopics && StaysSlave(options)) continue;
    problems.push_back(StrCat(store::PathOf(root, content.file), ": ", content.what, ": ", content.remedy));
  }
  return problems.empty() ? Status() : Status(StatusCode::kNotSupported, Join(problems, ". "));
}

// Apache's broker keeps all offsets in another file while light queues are enabled. The offsets carry over
// when that changes. If both files exist, the unused one is outdated, and a later change must not return to
// it.
Status KeepOneOffsetFile(Env& env, const std::string& used, const std::string& other) {
  FileSystem& files = env.files();
  const bool has_both = files.Exists(used) || files.Exists(used + ".bak");
  const std::string to = has_both ? other + ".unused" : used;
  bool renamed = false;
  // In this order, the next startup completes an interrupted move.
  for (const char* suffix : {".journal", "", ".bak"}) {
    if (!files.Exists(other + suffix)) continue;
    if (Status s = files.Rename(other + suffix, to + suffix); !s.ok()) return s;
    if (Status s = files.SyncDirectory(DirectoryOf(used)); !s.ok()) return s;
    renamed = true;
  }
  if (renamed)
    env.log().Info("renamed the offset file that enableLmq does not select", {{"from", other}, {"to", to}});
  return {};
}

}  // namespace

// Fails if there is a log but no config/. The broker creates config/ before the first segment, so the
// directory must have been lost, along with the only copy of topics, groups and consumer offsets; consumers
// would skip messages or start over. A slave may start without config/ because it copies its master's tables.
Status BrokerTables::PrepareDataDirectory(FileSystem& files, const BrokerOptions& options) {
  if (Status supported = CheckContentIsSupported(files, options); !supported.ok()) return supported;
  if (Status enabled = CheckLiteTopicsAreEnabled(files, options); !enabled.ok()) return enabled;
  const std::string config = store::PathOf(options.store_path_root_dir, store::StoreFile::kConfigDirectory);
  const bool may_be_missing = options.accept_missing || StaysSlave(options);
  if (!may_be_missing && !files.Exists(config)) {
    const Result<bool> has_log = HasCommitLog(files, options);
    if (!has_log.ok()) return has_log.status();
    if (*has_log) {
      return {StatusCode::kNotFound,
              StrCat(config, " is missing, but ", CommitLogDirectory(options),
                     " contains a log, so topics, groups and consumer offsets may have been lost. Check that "
                     "the storePathRootDir disk is mounted, or restore config/ from a backup; to start "
                     "without them, run mqbroker --accept-missing")};
    }
  }
  return CreateDirectoriesDurably(files, config);
}

std::function<bool(std::string_view)> BrokerTables::BatchTopicPredicate(FileSystem& files,
                                                                        const BrokerOptions& options) const {
  const std::string path = store::PathOf(options.store_path_root_dir, store::StoreFile::kTopics);
  return [this, in_file = proto::ReadBatchTopics(files, path)](std::string_view name) {
    if (!topics_loaded_.load()) return in_file.contains(name);
    const TopicRef topic = topics->Find(name);
    return topic != nullptr && proto::IsBatchTopic(topic->config);
  };
}

Status BrokerTables::Load(const Dependencies& deps) {
  using store::StoreFile;
  const auto options = deps.options.Get();
  const auto path = [&](StoreFile file) { return store::PathOf(options->store_path_root_dir, file); };
  boot = std::make_unique<BootFile>(deps.env, *options);
  Status status = boot->Load(!deps.store.recovery().clean_shutdown);
  if (status.ok() && deps.store.watermarks().appended < deps.confirmed) status = boot->MarkLostTail();
  if (status.ok()) status = format_level->Load();
  if (status.ok()) status = format_level->Raise("initialFormatLevel", StartupLevelOf(*options));
  const auto add = [&]<class Table>(std::unique_ptr<Table>& member, std::optional<QueueId> log_queue,
                                    typename Table::Dependencies table_deps) {
    if (!status.ok()) return;
    auto loaded = Table::Load(std::move(table_deps));
    status = loaded.status();
    if (!status.ok()) return;
    member = *std::move(loaded);
    all.push_back({*member, log_queue});
  };
  quota_ledger = std::make_shared<QuotaLedger>(deps.env.clock());
  std::pair offset_files(StoreFile::kConsumerOffsets, StoreFile::kLightQueueOffsets);
  if (options->enable_lmq) std::swap(offset_files.first, offset_files.second);
  if (status.ok()) status = KeepOneOffsetFile(deps.env, path(offset_files.first), path(offset_files.second));
  // All replicated tables, with their queues in the metadata log; the store uses queues 0 and 5.
  // Slaves copy them in this order. The users come first, so that a large table cannot delay a revocation.
  add(users, 3, {deps.env, deps.disk, deps.options, path(StoreFile::kUsers)});
  add(retention, 6,
      {deps.env, deps.disk, deps.worker, deps.options, *format_level, deps.store,
       path(StoreFile::kRetention)});
  add(topics, 1,
      {deps.env, deps.disk, deps.options, *format_level, deps.limits[Limit::kTopics],
       path(StoreFile::kTopics)});
  add(groups, 2,
      {deps.env, deps.disk, deps.options, deps.limits[Limit::kConsumerGroups], path(StoreFile::kGroups),
       path(StoreFile::kConsumeModes)});
  add(offsets, std::nullopt,
      {deps.env, deps.disk, deps.limits[Limit::kConsumerOffsets], path(offset_files.first)});
  add(quotas, 4,
      {deps.env, deps.disk, deps.options, path(StoreFile::kQuotas),
       std::bind_front(&QuotaLedger::Configure, quota_ledger)});
  if (!status.ok()) return status;
  topics_loaded_.store(true);
  offsets->SetFollower(options->broker_role == BrokerRole::kSlave);
  auto loaded_services =
      LoadServices({deps.env, deps.disk, deps.options, deps.identity, *topics, *groups, *offsets,
                    deps.clients, deps.stats, deps.limits, *quota_ledger, deps.read_pool});
  if (!loaded_services.ok()) return loaded_services.status();
  services = *std::move(loaded_services);
  return {};
}

void BrokerTables::Save(Completion<Done> done) {
  // Save the services first, because some of them commit offsets.
  std::vector<SaveStep> steps{std::bind_front(&MasterServices::Save, services.get())};
  for (const TableRow& row : all) steps.emplace_back(std::bind_front(&ReplicatedTable::Flush, &row.table));
  SaveSequentially(std::move(steps), std::move(done));
}

}  // namespace orbitmq::broker
