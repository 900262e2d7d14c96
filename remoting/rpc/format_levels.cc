// SPDX-License-Identifier: Apache-2.0
#include "remoting/rpc/format_levels.h"

#include <string>
#include <utility>

#include "remoting/protocol/header_codec.h"

namespace orbitmq::net {

proto::ServerVersionHeader VersionOf(const Release& release) {
  return {.release = std::string(release.name),
          .format_level_min = release.level_min,
          .format_level_max = release.level_max,
          .format_level = 0};
}

proto::ServerVersionHeader VersionOf(const FormatLevel& level) {
  proto::ServerVersionHeader version = VersionOf(level.release());
  version.format_level = level.active();
  version.problem = level.why_outdated();
  return version;
}

RequestSigner WithSenderLevels(const Release& release, const FormatLevel* level, RequestSigner sign) {
  if (release.level_max == kBaseFormatLevel) return sign;
  return [level_max = release.level_max, level, sign = std::move(sign)](proto::Command& request) {
    const int32_t active = level == nullptr ? kBaseFormatLevel : level->active();
    proto::EncodeHeader(proto::SenderLevelsHeader{active, level_max}, request.ext);
    if (sign) sign(request);
  };
}

void AddReleaseMetrics(const Release& release, Exposition& scrape, const MetricLabels& labels) {
  using Type = Exposition::Type;
  MetricLabels with_release = labels;
  with_release.emplace_back("release", release.name);
  scrape.Family("rocketmq_build_info", Type::kGauge,
                "Always 1. The label release is the version of OrbitMQ.");
  scrape.Sample(with_release, int64_t{1});
  scrape.Family("rocketmq_format_level_min", Type::kGauge, "Lowest format level that this release supports.");
  scrape.Sample(labels, int64_t{release.level_min});
  scrape.Family("rocketmq_format_level_max", Type::kGauge,
                "Highest format level that this release supports.");
  scrape.Sample(labels, int64_t{release.level_max});
}

void AddActiveLevelMetric(const FormatLevel& level, Exposition& scrape, const MetricLabels& labels) {
  scrape.Family("rocketmq_format_level", Exposition::Type::kGauge,
                "Active format level of this broker or controller.");
  scrape.Sample(labels, int64_t{level.active()});
}

}  // namespace orbitmq::net
