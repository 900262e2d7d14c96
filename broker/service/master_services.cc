// SPDX-License-Identifier: Apache-2.0
#include "broker/service/master_services.h"

#include <algorithm>
#include <barrier>
#include <utility>

#include "broker/metadata/offset_removal.h"
#include "broker/metadata/saves.h"
#include "common/base/check.h"
#include "remoting/protocol/codes.h"
#include "remoting/rpc/replies.h"

namespace orbitmq::broker {
namespace {

struct IndexWait {
  std::shared_ptr<const MasterTerm> term;
  LogOffset end;
  net::ServerRequest request;
  IndexedHandler then;
};

void AwaitDispatch(const MasterService::Dependencies& service, const store::MessageStore& store,
                   IndexWait wait, Millis poll_delay) {
  if (!wait.term->active()) {
    return net::ReplyError(wait.request, proto::ResponseCode::kSlaveNotAvailable,
                           "this broker is not the master; send the request to the master");
  }
  if (!service.options.Get()->message_index_enable) return wait.then(std::move(wait.request), false);
  const bool reached = store.watermarks().dispatched >= wait.end;
  if (reached || poll_delay > Millis(1000)) return wait.then(std::move(wait.request), reached);
  auto poll_again = [&service, &store, wait = std::move(wait), poll_delay]() mutable {
    AwaitDispatch(service, store, std::move(wait), poll_delay * 2);
  };
  service.executor.PostAt(service.env.clock().Monotonic() + poll_delay, std::move(poll_again)).Detach();
}

}  // namespace

void WhenIndexed(const MasterService::Dependencies& service, const store::MessageStore& store,
                 net::ServerRequest request, IndexedHandler then) {
  AwaitDispatch(service, store,
                {service.terms.latest(), store.watermarks().appended, std::move(request), std::move(then)},
                Millis(1));
}

void MasterServices::Add(std::string name, std::unique_ptr<Executor> executor,
                         std::unique_ptr<MasterService> service) {
  services_.push_back({std::move(name), std::move(executor), std::move(service)});
}

void MasterServices::Attach(store::MessageStore& store, store::LogAppender& copies) {
  for (Entry& entry : services_) {
    entry.service->Attach(store, copies);
    auto prepare_deletion = [service = entry.service.get()](const SegmentRange& file) {
      return service->PrepareSegmentDeletion(file);
    };
    entry.hold = std::make_unique<RetentionHold>(
        RetentionHold::Dependencies{env_, *entry.executor, store, terms_, entry.name, prepare_deletion});
  }
}

void MasterServices::SetActive(bool active) {
  if (terms_.active() == active) return;
  if (active) {
    const bool slave = options_.Get()->broker_role == BrokerRole::kSlave;
    terms_.Begin(slave ? MasterTerm::Kind::kActingMaster : MasterTerm::Kind::kMaster);
  } else {
    terms_.End(env_.clock().Monotonic());
  }
  for (const Entry& entry : services_) {
    if (active) {
      entry.service->Begin();
    } else {
      entry.service->End();
    }
  }
}

void MasterServices::WhenDrained(Task then) { DrainFrom(0, std::move(then)); }

// Calls `then` after everything that End has posted to the executors.
void MasterServices::DrainFrom(size_t index, Task then) {
  if (index == services_.size()) return then();
  if (services_[index].service->never_used()) return DrainFrom(index + 1, std::move(then));
  services_[index].executor->Post([this, index, then = std::move(then)]() mutable {
    services_[index].service->WhenDrained(
        [this, index, then = std::move(then)]() mutable { DrainFrom(index + 1, std::move(then)); });
  });
}

void MasterServices::Stop() {
  for (const Entry& entry : services_) entry.executor->Stop();
}

void MasterServices::SkipTime(Duration span, Task advance_clock) {
  const auto all = std::make_shared<std::barrier<>>(std::ssize(services_) + 1);
  for (const Entry& entry : services_) {
    const bool posted = entry.executor->Post([all, span, service = entry.service.get()] {
      all->arrive_and_wait();  // All have paused.
      all->arrive_and_wait();  // The clock has advanced.
      service->TimeSkipped(span);
      all->arrive_and_drop();
    });
    if (!posted) all->arrive_and_drop();
  }
  all->arrive_and_wait();
  advance_clock();
  all->arrive_and_wait();
  all->arrive_and_wait();
}

void MasterServices::Arrived(const store::Arrival& arrival) {
  for (const Entry& entry : services_) entry.service->Arrived(arrival);
}

void MasterServices::Fetched(const std::string& topic) {
  for (const Entry& entry : services_) entry.service->Fetched(topic);
}

void MasterServices::Save(Completion<Done> done) {
  std::vector<SaveStep> steps;
  for (const Entry& entry : services_) {
    steps.emplace_back(
        [service = entry.service.get()](Completion<Done> saved) { service->Save(std::move(saved)); });
  }
  SaveSequentially(std::move(steps), std::move(done));
}

Status MasterServices::ClampToLog(store::MessageStore& store) {
  Status status;
  for (const Entry& entry : services_) status = CombineStatuses(status, entry.service->ClampToLog(store));
  return status;
}

void MasterServices::Serve(net::ServerRequest request) {
  MasterService& service = ServiceFor(request.command().code);
  service.Serve(std::move(request));
}

std::vector<ServiceTable> MasterServices::tables() const {
  std::vector<ServiceTable> all;
  for (const Entry& entry : services_) {
    const auto tables = entry.service->tables();
    all.insert(all.end(), tables.begin(), tables.end());
  }
  return all;
}

MasterService& MasterServices::ServiceFor(int32_t code) const {
  for (const Entry& entry : services_) {
    const auto tables = entry.service->tables();
    if (std::ranges::find(tables, code, &ServiceTable::code) != tables.end()) return *entry.service;
    const auto codes = entry.service->codes();
    if (std::ranges::find(codes, code) != codes.end()) return *entry.service;
  }
  ORBITMQ_UNREACHABLE("no service handles this request code");
}

void MasterServices::OnMasterChanged() {
  for (const Entry& entry : services_) entry.service->OnMasterChanged();
}

std::map<std::string, std::string> MasterServices::RuntimeInfo() const {
  std::map<std::string, std::string> all;
  for (const Entry& entry : services_) all.merge(entry.service->RuntimeInfo());
  return all;
}

void MasterServices::AddMetrics(Exposition& scrape, const MetricLabels& node) const {
  for (const Entry& entry : services_) entry.service->AddMetrics(scrape, node);
}

void MasterServices::ReadLiteSubscribers(LiteSubscriberReader read) {
  ServiceFor(proto::RequestCode::kPopMessage).ReadLiteSubscribers(std::move(read));
}

void MasterServices::RemoveMetrics(DeletedNames& deleted) {
  for (const Entry& entry : services_) entry.service->RemoveMetrics(deleted);
}

Result<size_t> ClampProgressToLog(ConsumerOffsets& offsets, MasterServices& services,
                                  store::MessageStore& store) {
  // The services come first, because they keep part of their progress in consumer offsets.
  const Status clamped = services.ClampToLog(store);
  const Status removed = ReplayLiteRemovals(offsets, store);
  const Result<size_t> lowered = offsets.ClampToQueueEnds(store);
  const Status status = CombineStatuses(CombineStatuses(clamped, removed), lowered.status());
  if (!status.ok()) return status;
  return lowered;
}

}  // namespace orbitmq::broker
