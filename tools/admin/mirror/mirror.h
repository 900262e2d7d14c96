// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "tools/admin/mirror/mirror_metrics.h"
#include "tools/admin/mirror/offset_carrier.h"
#include "tools/admin/mirror/queue_assignment.h"

namespace orbitmq::tools {

struct MirrorOptions {
  std::string name{};
  TopicPatterns topics{};
  std::string target_cluster{};  // May be empty if the target's NameServers know only one.
  int64_t bytes_per_second = 0;  // 0 means no limit.
  SkippedMessages skipped{};
};

// Returns a usage error if the sites share a broker, or if the target's cluster is ambiguous.
Status CheckMirrorSites(const MirrorSite& source, const MirrorSite& target);

// Fails if a replica group of the source has vanished within the last day. Restarted NameServers do not know
// that it is down, and it may hold uncopied messages.
Status CheckSourceIsWhole(MirrorSite& source, const MirrorState& state);

// Copies topics and consumer offsets from one cluster to another (docs/internals/mirror.md). Messages flow in
// the background. Everything else happens in rounds, which the caller must run every few seconds.
// Threads: the thread of the clusters.
class Mirror final {
 public:
  Mirror(Cluster& source, Cluster& target, MirrorOptions options);
  ~Mirror();

  // Fails only if the options are wrong. What may go away is retried, and listed in status().problems.
  Status RunRound();
  // Whether every queue is copied up to the end that it had when this process first read it.
  bool CaughtUp() const;
  // Whether the last round had no problem, and has carried all offsets.
  bool Settled() const { return status_.active && status_.problems.empty() && !carrier_.behind(); }
  // Saves the positions, and hands the lease over.
  Status Stop();
  const MirrorStatus& status() const { return status_; }

 private:
  void Note(const std::string& subject, const Status& status);
  std::vector<TargetGroup*> Held();
  void AcquireTargets();
  void Discover();
  void ForgetDeletedTopics(const std::vector<std::string>& selected);
  void CollectReports();
  void StartCopiers();
  void CommitAtSource();

  const MirrorOptions options_;
  const std::unique_ptr<Executor> loop_;
  MirrorSite source_;
  MirrorSite target_;
  const MirrorContext context_;
  TargetGroups targets_;
  QueueAssignment assignment_;
  OffsetCarrier carrier_;
  std::map<std::string, std::vector<MessageQueue>> queues_;  // The source's, by topic.
  MonoTime next_discovery_{};
  std::map<std::string, Status> discovery_problems_;
  std::map<MessageQueue, int64_t> committed_;  // At the source.
  std::string standby_of_;
  MirrorStatus status_;
};

}  // namespace orbitmq::tools
