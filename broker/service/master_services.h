// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "broker/clients/client_table.h"
#include "broker/config/broker_identity.h"
#include "broker/config/broker_options.h"
#include "broker/metadata/consumer_offsets.h"
#include "broker/metadata/group_table.h"
#include "broker/metadata/topic_table.h"
#include "broker/quota/quota_ledger.h"
#include "broker/service/master_term.h"
#include "broker/service/read_pool.h"
#include "broker/service/retention_hold.h"
#include "broker/stats/broker_stats.h"
#include "common/base/completion.h"
#include "common/env/env.h"
#include "common/limits/limit_registry.h"
#include "common/metrics/exposition.h"
#include "remoting/protocol/command.h"
#include "remoting/rpc/rpc_server.h"
#include "store/api/message_store.h"

namespace orbitmq::broker {

class LiteSubscriberView;
// The view is null while this broker does not serve pops. The reader must not block.
using LiteSubscriberReader = UniqueFunction<void(const LiteSubscriberView*)>;

// A service's state table. Brokers in a replica group fetch it from each other with a request that has no
// fields.
struct ServiceTable {
  int32_t code = 0;         // The code of that request.
  std::string_view name{};  // For logs.
  bool optional = false;    // The master may reject the request because the feature is disabled there.
};

// Work that exactly one broker in a replica group performs: delivering delayed and timer messages, checking
// transactions, and serving pop. Normally this is the master; a slave takes over when the master fails and
// stops when it returns.
//
// Threads: Arrived on the store's dispatch executor, the rest from any thread. None of them may block.
class MasterService {
 public:
  // The broker components available to services. To add one, add it here and in BrokerTables::Load.
  struct Broker {
    Env& env;
    Executor& disk;  // Writes files.
    const SnapshotCell<BrokerOptions>& options;
    const BrokerIdentity& identity;
    TopicTable& topics;
    GroupTable& groups;
    ConsumerOffsets& offsets;
    const ClientTable& clients;
    BrokerStats& stats;
    LimitRegistry& limits;
    QuotaLedger& quotas;
    ReadPool& read_pool;
  };
  // The dependencies of one service.
  struct Dependencies : Broker {
    Executor& executor;  // Dedicated to this service; may block.
    std::string path;    // The service's state file.
    const MasterTerms& terms;
  };
  virtual ~MasterService() = default;

  // Provides the store that the service reads, and the appender for the message copies that it writes. On a
  // master the copies go to the same store; on an acting master they go to another broker. Called once,
  // before Begin.
  virtual void Attach(store::MessageStore& store, store::LogAppender& copies) = 0;
  // Begin and End are called alternately, starting with Begin, any number of times. They signal that
  // `terms.latest()` has just begun or ended.
  virtual void Begin() = 0;
  // Stops starting new work. Work in progress may still complete and take effect.
  virtual void End() = 0;
  // Called on the service's executor after End. Calls `then` on that executor once the service has submitted
  // its last record to the log, or at the term's drain deadline.
  virtual void WhenDrained(Task then) { then(); }
  // Called when retention wants to delete this segment; see RetentionHold. During its term the service starts
  // copying the segment's pending records. Otherwise it only reports what this broker would need if it took
  // over now. Called repeatedly on the service's executor, and may block.
  virtual SegmentUse PrepareSegmentDeletion(const SegmentRange& file) = 0;
  // Whether the service has never had any work, in which case there is no need to wait for it to drain.
  virtual bool never_used() const { return false; }
  // Called when a message has been dispatched to its queue, even while another broker runs the service.
  virtual void Arrived(const store::Arrival& arrival) = 0;
  // Called on any thread when a download of archived messages has ended. Must not block.
  virtual void Fetched(const std::string& /*topic*/) {}
  // Called on the service's executor when a test has advanced the wall clock, but not the monotonic one.
  virtual void TimeSkipped(Duration /*span*/) {}
  // Persists the service's progress if it has changed. `done` (may be empty) gets kIoError if a restart would
  // find an older state.
  virtual void Save(Completion<Done> done) = 0;
  // Forgets progress beyond the end of `store`'s log, and saves the rest if the file differs. Called through
  // ClampProgressToLog, possibly before Attach. Blocks.
  virtual Status ClampToLog(store::MessageStore& /*store*/) { return {}; }

  // The request codes that this service handles, in addition to those of its tables.
  virtual std::span<const int32_t> codes() const { return {}; }
  // Handles a request with a code from codes() or tables(). Also called while another broker runs the
  // service: RoleRule does not know which slave is the acting master, so the service itself must reject
  // requests that only the active broker may serve. Runs on the executor given by the code's row in
  // broker/handler_table.cc.
  virtual void Serve(net::ServerRequest request) = 0;

  // The state that a successor needs in addition to the log. `code` in the methods below is one of these.
  virtual std::span<const ServiceTable> tables() const = 0;
  // On a slave, applies the master's table as far as the local log reaches. Does nothing while this broker
  // runs the service itself. Returns an error if the reply cannot be decoded.
  virtual Status SyncFromMaster(int32_t code, const proto::Command& reply) = 0;
  // Called when the slave switches to another master. Drops state that was waiting for the previous master's
  // log.
  virtual void OnMasterChanged() = 0;
  // On a starting master, merges the progress that a slave made while the master was down. Called before
  // Begin. Returns the number of entries merged.
  virtual size_t MergeFromSlave(int32_t code, const proto::Command& reply) = 0;

  // The service's entries in the GET_BROKER_RUNTIME_INFO response.
  virtual std::map<std::string, std::string> RuntimeInfo() const = 0;
  // Adds the service's metrics to a /metrics scrape. Every series starts with the labels in `node`.
  virtual void AddMetrics(Exposition& /*scrape*/, const MetricLabels& /*node*/) const {}
  // Forgets the metrics of deleted topics and groups.
  virtual void RemoveMetrics(DeletedNames& /*deleted*/) {}
  // The service that has the subscriptions calls `read` on its executor.
  virtual void ReadLiteSubscribers(LiteSubscriberReader read) { read(nullptr); }
};

// Calls `then` on the service's executor, possibly inline, once the key index covers the current end of the
// log. `indexed` is false if the index is disabled or did not catch up within a second.
//
// If the current term is over by then, rejects `request` instead. What the service checked before the wait
// holds only within that term, and the log accepts appends again as soon as this broker is re-elected.
using IndexedHandler = UniqueFunction<void(net::ServerRequest request, bool indexed)>;
void WhenIndexed(const MasterService::Dependencies& service, const store::MessageStore& store,
                 net::ServerRequest request, IndexedHandler then);

// All master services, which begin and end their terms together. broker_tables.cc lists them. Other code
// reaches the services only through this class and does not depend on any particular one.
class MasterServices final {
 public:
  MasterServices(Env& env, const SnapshotCell<BrokerOptions>& options) : env_(env), options_(options) {}
  ~MasterServices() { Stop(); }
  // Adds a service that runs on `executor`. `name` is for logs. Call it before Attach.
  void Add(std::string name, std::unique_ptr<Executor> executor, std::unique_ptr<MasterService> service);
  void Attach(store::MessageStore& store, store::LogAppender& copies);

  // Begins or ends a term for all services. Does nothing if they are already in that state. Calls must not
  // overlap.
  void SetActive(bool active);
  bool active() const { return terms_.active(); }
  const MasterTerms& terms() const { return terms_; }
  // Calls `then` on a service executor once the services stopped by SetActive(false) have finished appending.
  void WhenDrained(Task then);
  // Stops the services' executors and waits for their running tasks.
  void Stop();
  // Pauses all services, calls `advance_clock`, and tells them. So nothing that a service schedules by the
  // new time is moved again. Blocks; do not call it on a service's executor or concurrently with Stop.
  void SkipTime(Duration span, Task advance_clock);

  // Routes a request to the service that handles its code.
  void Serve(net::ServerRequest request);
  // See MasterService. `code` must be one of tables().
  void Arrived(const store::Arrival& arrival);
  void Fetched(const std::string& topic);
  void Save(Completion<Done> done);
  Status ClampToLog(store::MessageStore& store);
  std::vector<ServiceTable> tables() const;
  Status SyncFromMaster(int32_t code, const proto::Command& reply) {
    return ServiceFor(code).SyncFromMaster(code, reply);
  }
  void OnMasterChanged();
  size_t MergeFromSlave(int32_t code, const proto::Command& reply) {
    return ServiceFor(code).MergeFromSlave(code, reply);
  }
  std::map<std::string, std::string> RuntimeInfo() const;
  void AddMetrics(Exposition& scrape, const MetricLabels& node) const;
  void RemoveMetrics(DeletedNames& deleted);
  void ReadLiteSubscribers(LiteSubscriberReader read);

 private:
  struct Entry {
    std::string name;
    std::unique_ptr<Executor> executor;  // Outlives the service.
    std::unique_ptr<MasterService> service;
    std::unique_ptr<RetentionHold> hold{};  // Created by Attach.
  };
  MasterService& ServiceFor(int32_t code) const;
  void DrainFrom(size_t index, Task then);

  Env& env_;
  const SnapshotCell<BrokerOptions>& options_;
  MasterTerms terms_;
  std::vector<Entry> services_;
};

// Lowers all progress that is kept outside the log to the end of the log, in memory and on disk. A crash, a
// truncation or a lagging replica leaves progress beyond it, which would skip the records that get those
// offsets next. So the log may grow only after this has succeeded: at startup, on promotion, and before a
// slave connects to its master.
//
// Returns the number of consumer offsets lowered. Threads: the disk executor, or the one that opens the
// broker.
Result<size_t> ClampProgressToLog(ConsumerOffsets& offsets, MasterServices& services,
                                  store::MessageStore& store);

}  // namespace orbitmq::broker
