// SPDX-License-Identifier: Apache-2.0
#include "remoting/stubs/hash_ring.h"

#include <string_view>

#include "common/base/java_hash.h"
#include "common/base/strings.h"
#include "common/message/sys_flag.h"

namespace orbitmq::net {
namespace {

// `conf` has the form "brokerA:4;brokerB:2". The Java client preserves its order, and a key must select the
// same queue in both clients (OutageTest.OrderedTopic_OneOfTwoBrokersDown_KeysKeepTheirQueues).
std::vector<RingSegment> ParseOrderTopicConf(std::string_view conf) {
  std::vector<RingSegment> ring;
  for (const std::string_view item : Split(conf, ';')) {
    const size_t colon = item.rfind(':');
    if (colon == std::string_view::npos) continue;
    const int32_t count = ParseInt<int32_t>(item.substr(colon + 1)).value_or(0);
    if (count > 0) ring.push_back({std::string(item.substr(0, colon)), count});
  }
  return ring;
}

}  // namespace

std::vector<RingSegment> HashRingOf(const proto::TopicRouteData& route, const AwaitedQueues& awaited) {
  if (route.order_topic_conf && !route.order_topic_conf->empty())
    return ParseOrderTopicConf(*route.order_topic_conf);
  std::map<std::string, int32_t> counts = awaited;
  for (const proto::QueueData& queues : route.queue_datas) {
    if (perm::Writable(queues.perm) && queues.write_queue_nums > 0)
      counts[queues.broker_name] = queues.write_queue_nums;
  }
  std::vector<RingSegment> ring;
  for (const auto& [name, count] : counts) {
    if (count > 0) ring.push_back({name, count});
  }
  return ring;
}

// Jump consistent hash (Lamping and Veach, 2014), with the generator and the rounding of Guava's variant.
int64_t ConsistentRingIndex(std::string_view key, int64_t queue_count) {
  auto state = static_cast<uint64_t>(int64_t{JavaStringHash(key)});
  for (int64_t bucket = 0;;) {
    state = state * 2862933555777941757ULL + 1;
    const auto numerator = static_cast<int32_t>(static_cast<uint32_t>(state >> 33) + 1);
    const double next = static_cast<double>(bucket + 1) / (numerator / 2147483648.0);
    if (next < 0 || next >= static_cast<double>(queue_count)) return bucket;
    bucket = static_cast<int64_t>(next);
  }
}

}  // namespace orbitmq::net
