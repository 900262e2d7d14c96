// SPDX-License-Identifier: Apache-2.0
#include "remoting/access/certificate_reloader.h"

#include <utility>

namespace orbitmq::net {

void CertificateReloader::Watch(const std::shared_ptr<TlsContext>& context, OnReload on_reload) {
  if (context == nullptr || !context->has_files()) return;
  (void)disk_.Post([this, watched = Watched{context, std::move(on_reload)}]() mutable {
    watched_.push_back(std::move(watched));
    ReloadChanged();
  });
}

void CertificateReloader::LogReload(Logger& log, const Status& outcome) {
  if (outcome.ok()) return log.Info("reloaded the TLS certificates");
  log.Warn("cannot reload the TLS certificates; the previous ones remain in use",
           {{"error", outcome.text()}});
}

void CertificateReloader::ReloadChanged() {
  std::erase_if(watched_, [](const Watched& watched) { return watched.context.expired(); });
  bool changed = false;
  Status failure;
  for (Watched& watched : watched_) {
    const std::shared_ptr<TlsContext> context = watched.context.lock();
    if (!context) continue;
    const Result<bool> result = context->ReloadIfChanged();
    if (result.ok() && !*result) continue;
    changed = true;
    if (!result.ok()) failure = result.status();
    if (watched.on_reload) watched.on_reload(result.status());
  }
  if (changed) LogReload(env_.log(), failure);
  timer_ = disk_.PostAt(env_.clock().Monotonic() + kInterval, [this] { ReloadChanged(); });
}

}  // namespace orbitmq::net
