// SPDX-License-Identifier: Apache-2.0
#include "remoting/transport/certificate_reloader.h"

#include <utility>

namespace orbitmq::net {

void CertificateReloader::Watch(std::shared_ptr<TlsContext> context) {
  if (context == nullptr || !context->has_files()) return;
  (void)disk_.Post([this, context = std::move(context)]() mutable {
    contexts_.push_back(std::move(context));
    ReloadChanged();
  });
}

void CertificateReloader::ReloadChanged() {
  bool reloaded = false;
  Status failure;
  for (const auto& context : contexts_) {
    const Result<bool> result = context->ReloadIfChanged();
    if (result.ok()) {
      reloaded |= *result;
    } else {
      failure = result.status();
    }
  }
  if (!failure.ok()) {
    env_.log().Warn("cannot reload the TLS certificates; the previous ones remain in use",
                    {{"error", failure.text()}});
  } else if (reloaded) {
    env_.log().Info("reloaded the TLS certificates");
  }
  timer_ = disk_.PostAt(env_.clock().Monotonic() + kInterval, [this] { ReloadChanged(); });
}

}  // namespace orbitmq::net
