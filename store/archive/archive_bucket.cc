// SPDX-License-Identifier: Apache-2.0
#include "store/archive/archive_bucket.h"

#include <type_traits>

namespace orbitmq::store {

void ArchiveErrorLog::Record(const Status& outcome) {
  {
    const MutexLock lock(mutex_);
    errors_.current = outcome.text();
    if (outcome.ok()) return;
    ++errors_.count;
    failed_at_ = env_.clock().Monotonic();
    if (!throttle_.Allows(env_.clock())) return;
  }
  env_.log().Warn(message_, {{"error", outcome.text()}});
}

ArchiveErrors ArchiveErrorLog::Get(Duration age_max) const {
  const MutexLock lock(mutex_);
  return env_.clock().Monotonic() - failed_at_ <= age_max ? errors_ : ArchiveErrors{errors_.count};
}

template <class T, class Begin>
Pending<T> ArchiveBucket::Run(const std::string& key, int64_t sent_bytes, Begin begin) {
  Pending<T> pending;
  if (store_ == nullptr) {
    pending.completion()(Status(
        StatusCode::kFailedPrecondition,
        "the replica group has an archive, but this broker has no tieredStoreUrl; set it and restart"));
    return pending;
  }
  begin([this, key, sent_bytes, done = pending.completion()](Result<T> result) mutable {
    if (const Status error = result.status(); !error.ok()) {
      // A garbled response says nothing about the object.
      const bool garbled = error.code() == StatusCode::kCorrupt;
      const Status why(garbled ? StatusCode::kUnavailable : error.code(), error.text());
      return done(why.text().find(key) == std::string_view::npos ? why.Annotate(key) : why);
    }
    uploaded_bytes_ += sent_bytes;
    if constexpr (std::is_same_v<T, Bytes>) downloaded_bytes_ += std::ssize(*result);
    done(std::move(result));
  });
  return pending;
}

Pending<Done> ArchiveBucket::Put(const std::string& key, Bytes content) {
  return Run<Done>(key, std::ssize(content),
                   [&](auto done) { store_->Put(key, std::move(content), std::move(done)); });
}

Pending<Bytes> ArchiveBucket::Get(const std::string& key, ByteRange range) {
  return Run<Bytes>(key, 0, [&](auto done) { store_->Get(key, range, std::move(done)); });
}

Pending<ObjectPage> ArchiveBucket::List(const std::string& prefix, const std::string& after) {
  return Run<ObjectPage>(prefix, 0, [&](auto done) { store_->List({prefix, after}, std::move(done)); });
}

Pending<Done> ArchiveBucket::Delete(const std::string& key) {
  return Run<Done>(key, 0, [&](auto done) { store_->Delete(key, std::move(done)); });
}

Async<ManifestRef> ArchiveBucket::GetManifest(ArchivedSegment segment) {
  const std::string key = segment.manifest_key();
  const Pending<Bytes> download = Get(key, {0, kArchiveEncodedBytesMax});
  const Result<Bytes> bytes = co_await download.Wait();
  if (!bytes.ok()) co_return bytes.status();
  auto manifest = Manifest::Decode(bytes->view());
  if (!manifest.ok()) co_return manifest.status().Annotate(key);
  if (manifest->begin != segment.begin)
    co_return Status(StatusCode::kCorrupt, "it describes another segment").Annotate(key);
  co_return std::make_shared<const Manifest>(*std::move(manifest));
}

}  // namespace orbitmq::store
