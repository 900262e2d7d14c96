// SPDX-License-Identifier: Apache-2.0
#include "broker/metadata/table_copy.h"

#include <memory>
#include <utility>

#include "remoting/protocol/codes.h"
#include "remoting/protocol/header_codec.h"

namespace orbitmq::broker {

void LogTableCopied(Logger& log, const CopySource& source, std::string_view name) {
  if (source.kind == CopySource::Kind::kMaster) {
    log.Info("copied a table from the master", {{"table", name}, {"master", source.address.ToString()}});
  } else {
    log.Info("recovered a table from a slave", {{"table", name}, {"slave", source.address.ToString()}});
  }
}

CopyStep CopySnapshot(Logger& log, const CopySource& source, SnapshotCopy copy) {
  CopyStep step{.name = copy.name};
  step.next = [copy, requested = false]() mutable -> std::optional<proto::Command> {
    if (requested) return std::nullopt;
    requested = true;
    return proto::MakeRequest(copy.code, copy.version.Get());
  };
  step.apply = [&log, source, copy](const proto::Command& reply) -> Status {
    if (reply.code == proto::ResponseCode::kRequestCodeNotSupported) return {};
    if (Status rejected = proto::StatusFromResponse(reply); !rejected.ok()) return rejected;
    const Bytes snapshot = reply.JoinedBody();
    if (snapshot.empty()) return {};
    const Result<bool> installed = copy.install(snapshot.view());
    if (installed.ok() && *installed) LogTableCopied(log, source, copy.name);
    return installed.status();
  };
  return step;
}

bool SnapshotIsNewer(const proto::DataVersion& offered, const proto::DataVersion& own, size_t own_entries) {
  // A slave that has only applied records saves them under the initial version.
  const int order = CompareVersions(offered, own);
  return order > 0 || (order == 0 && own_entries == 0);
}

template <class Table>
CopyStep PagedCopy<Table>::Read(const CopySource& source, std::function<void(Pages&)> on_read) {
  struct Reading {
    std::optional<Pages> pages;
    bool complete = false;
  };
  const auto reading = std::make_shared<Reading>();
  CopyStep step{.name = name_};
  step.next = [this, source, reading]() -> std::optional<proto::Command> {
    if (reading->complete) return std::nullopt;
    if (!reading->pages) {
      if (source.kind != CopySource::Kind::kMaster || source.master_generation != last_master_generation_)
        last_copy_.reset();
      reading->pages.emplace(last_copy_);
    }
    return reading->pages->Request();
  };
  step.apply = [reading, on_read = std::move(on_read)](const proto::Command& reply) -> Status {
    if (Status rejected = proto::StatusFromResponse(reply); !rejected.ok()) return rejected;
    const Result<Progress> added = reading->pages->Add(reply);
    if (!added.ok()) return added.status();
    reading->complete = *added == Progress::kIdle;
    if (reading->complete) on_read(*reading->pages);
    return {};
  };
  return step;
}

template <class Table>
void PagedCopy<Table>::Installed(const CopySource& source, SnapshotOutcome outcome,
                                 typename Pages::CachedTable table) {
  if (outcome == SnapshotOutcome::kMerged) {
    last_copy_.reset();
    if (merge_logged_) return;
    merge_logged_ = true;
    return log_.Warn(
        "the master's table is older than this slave's copy, possibly because the master lost its disk; "
        "merged the two without deleting any entries",
        {{"table", name_}, {"master", source.address.ToString()}});
  }
  last_copy_ = table;
  last_master_generation_ = source.master_generation;
  merge_logged_ = false;
  if (outcome == SnapshotOutcome::kReplaced) LogTableCopied(log_, source, name_);
}

template class PagedCopy<proto::TopicConfigAndMappingSerializeWrapper>;
template class PagedCopy<proto::SubscriptionGroupWrapper>;

}  // namespace orbitmq::broker
