// SPDX-License-Identifier: Apache-2.0
#include "client/runtime/client_runtime.h"

#include "client/runtime/client_instance.h"
#include "common/base/strings.h"

namespace orbitmq::client {

ClientRuntime::ClientRuntime(Env& env, Executor& loop)
    : env_(env),
      loop_(loop),
      ids_({env.identity().ip, env.identity().pid}, env.NewRandom("message ids"), env.clock()),
      name_base_(static_cast<int64_t>(env.NewRandom("client id").Next() >> 2)) {}

ClientRuntime::~ClientRuntime() = default;

Status ClientRuntime::WatchCertificates(const std::shared_ptr<net::TlsContext>& tls,
                                        std::weak_ptr<Logger> log) {
  if (tls == nullptr || !tls->has_files()) return {};
  const MutexLock lock(tls_mutex_);
  if (!certificates_) {
    auto executor = env_.TryNewExecutor({"orbitmq-tls", ExecutorKind::kMayBlock});
    if (!executor.ok()) return executor.status();
    tls_executor_ = *std::move(executor);
    certificates_ = std::make_unique<net::CertificateReloader>(env_, *tls_executor_);
  }
  certificates_->Watch(tls, [this, weak = std::move(log)](const Status& outcome) {
    loop_.Post([weak, outcome] {
      if (const auto alive = weak.lock()) net::CertificateReloader::LogReload(*alive, outcome);
    });
  });
  return {};
}

std::vector<Executor*> ClientRuntime::SharedExecutors() {
  const MutexLock lock(tls_mutex_);
  if (!tls_executor_) return {&loop_};
  return {&loop_, tls_executor_.get()};
}

void ClientRuntime::Retain(std::shared_ptr<void> member) {
  MutexLock lock(mutex_);
  const void* key = member.get();
  retained_[key] = std::move(member);
}

void ClientRuntime::Release(const void* member) {
  std::shared_ptr<void> last;
  MutexLock lock(mutex_);
  const auto found = retained_.find(member);
  if (found == retained_.end()) return;
  last = std::move(found->second);
  retained_.erase(found);
}

void ClientRuntime::Abandon() {
  std::map<const void*, std::shared_ptr<void>> retained;
  MutexLock lock(mutex_);
  retained.swap(retained_);
}

std::string ClientRuntime::AutomaticName(uint64_t number) const {
  return StrCat(env_.identity().pid, "#", name_base_ + static_cast<int64_t>(number));
}

Result<std::shared_ptr<ClientInstance>> ClientRuntime::Join(const ClientOptions& options,
                                                            const MemberKey& member) {
  InstanceSettings settings;
  settings.options = options;
  settings.namesrv_addr = NamesrvAddresses(options);
  const Status valid = settings.Prepare();
  if (!valid.ok()) return valid;
  const bool automatic = options.instance_name == "DEFAULT";
  const std::string ip = options.client_ip.empty() ? env_.identity().ip : options.client_ip;
  MutexLock lock(mutex_);
  for (uint64_t number = 0;; ++number) {
    const std::string name = automatic ? AutomaticName(number) : options.instance_name;
    const std::string unit = options.unit_name.empty() ? "" : StrCat("@", options.unit_name);
    settings.client_id = StrCat(ip, "@", name, unit);
    Entry& entry = instances_[settings.client_id];
    std::shared_ptr<ClientInstance> instance = entry.instance.lock();
    if (!instance) entry.members.clear();
    const bool taken = entry.members.contains(member);
    const std::string differs = instance ? settings.FirstDifferingOption(instance->settings()) : "";
    if (automatic && (taken || !differs.empty())) continue;
    if (taken) {
      return Status(StatusCode::kAlreadyExists,
                    StrCat("group '", member.group, "' is already running with client id '",
                           settings.client_id, "'; use a different instance_name for the second client"));
    }
    if (!differs.empty()) {
      return Status(
          StatusCode::kInvalidArgument,
          StrCat("ClientOptions::", differs, " differs from the first client with id '", settings.client_id,
                 "'; clients with the same id share this option, so use a different instance_name"));
    }
    if (!instance) {
      instance = std::make_shared<ClientInstance>(shared_from_this(), std::move(settings));
      if (Status opened = instance->Open(); !opened.ok()) return opened;
      entry.instance = instance;
    }
    entry.members.insert(member);
    return instance;
  }
}

bool ClientRuntime::Leave(const std::string& client_id, const MemberKey& member) {
  MutexLock lock(mutex_);
  const auto found = instances_.find(client_id);
  if (found == instances_.end()) return false;
  found->second.members.erase(member);
  if (!found->second.members.empty()) return false;
  instances_.erase(found);
  return true;
}

}  // namespace orbitmq::client
