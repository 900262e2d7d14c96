// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/service/master_services.h"
#include "broker/stats/broker_stats.h"
#include "broker/stats/deleted_names.h"
#include "broker/stats/deleted_unread_counter.h"
#include "common/base/clock.h"

namespace orbitmq::broker {

// Frees the statistics and metrics of deleted topics and groups, in every role. Threads: the admin executor.
class MetricSweeper final {
 public:
  struct Dependencies {
    const Clock& clock;
    const TopicTable& topics;
    const GroupTable& groups;
    BrokerStats& stats;
    DeletedUnreadCounter& deleted_unread;
    MasterServices& services;
  };
  explicit MetricSweeper(Dependencies deps) : deps_(deps) {}

  // Call every few seconds. Does nothing until the next sweep is due.
  void Poll();

 private:
  Dependencies deps_;
  DeletedNames deleted_;
  MonoTime swept_at_ = deps_.clock.Monotonic();
};

}  // namespace orbitmq::broker
