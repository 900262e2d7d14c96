// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <string>
#include <vector>

#include "remoting/protocol/bodies/topics/topic_retention.h"
#include "tools/admin/diagnose/cluster_findings.h"

namespace orbitmq::tools {

struct RetentionFinding {
  bool at_risk = false;  // Whether a limit is expected to override the topic's reserve.time.
  std::string what;
  std::string remedy;
};

// Reports the topics of one broker whose reserve.time will not fit within its disk or size limit at the
// log's average growth rate, and those that keep the most disk space. Names at most five topics of each kind.
std::vector<RetentionFinding> ExamineTopicRetention(const proto::TopicRetentionBody& broker);

// Reports the parent of lite topics that holds the longest part of the log, if the broker uses tiered storage
// and its disk is too small for that part.
void ExamineLiteExpiration(const BrokerSnapshot& broker, const proto::TopicRetentionBody& log,
                           FindingList& findings);

// Reports what keeps a broker from deleting its oldest segment, or soon will: unread messages, dead letters,
// a jump of its clock, or a hold inside the broker.
void ExamineLogHolder(const BrokerSnapshot& broker, FindingList& findings);

// Reports replicas, and replica groups of one cluster, that differ in proto::kRetentionOptions. Does no I/O.
void ExamineRetentionOptions(const ClusterSnapshot& snapshot, FindingList& findings);

// Checks the tiered storage of every replica group. Does no I/O.
void ExamineArchives(const ClusterSnapshot& snapshot, FindingList& findings);

// Whether the broker keeps segments because their upload is overdue.
bool UploadsAreOverdue(const BrokerSnapshot& broker);

}  // namespace orbitmq::tools
