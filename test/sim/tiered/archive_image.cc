// SPDX-License-Identifier: Apache-2.0
#include "test/sim/tiered/archive_image.h"

#include <algorithm>

#include "common/base/strings.h"
#include "common/message/message_codec.h"
#include "store/api/archive.h"

namespace orbitmq::sim {

std::optional<int64_t> SegmentOfPath(std::string_view path) {
  static const std::string directory = StrCat(kBrokerRoot, "/commitlog/");
  return path.starts_with(directory) ? ParseInt<int64_t>(path.substr(directory.size())) : std::nullopt;
}

std::map<int64_t, std::string> LocalSegments(BrokerNode& broker) {
  std::map<int64_t, std::string> segments;
  for (const std::string& path : broker.host().disk.Files()) {
    if (const auto begin = SegmentOfPath(path)) segments[*begin] = path;
  }
  return segments;
}

ArchiveImage ReadArchiveImage(BrokerNode& broker) {
  const auto view = broker.host().disk.NewView([](int64_t) {});
  const auto segments = LocalSegments(broker);
  ArchiveImage image;
  for (auto segment = segments.rbegin(); segment != segments.rend() && !image.catalog.exists(); ++segment) {
    const std::string bytes = ReadWholeFile(SimDisk::FilesOf(*view), segment->second, 1 << 20).value();
    for (std::string_view rest = bytes;;) {
      const auto record = DecodeMessage(rest, BodyCheck::kVerifyCrc);
      if (!record.ok()) break;
      image.last_segment = std::max(image.last_segment, segment->first);
      if (record->topic == names::kMetadataTopic && record->queue_id == store::kArchiveCatalogQueue)
        image.catalog = store::Catalog::Decode(record->body).value();
      rest.remove_prefix(static_cast<size_t>(record->total_bytes));
    }
  }
  return image;
}

}  // namespace orbitmq::sim
