// SPDX-License-Identifier: Apache-2.0
#include "broker/test_controls.h"

#include <atomic>
#include <chrono>
#include <optional>
#include <utility>
#include <vector>

#include "broker/service/master_services.h"
#include "common/base/strings.h"
#include "common/message/names.h"
#include "remoting/protocol/codes.h"
#include "remoting/protocol/headers/headers.h"
#include "remoting/rpc/replies.h"
#include "store/api/store_files.h"

namespace orbitmq::broker {
namespace {

constexpr Millis kClockLeadMax = std::chrono::years(100);  // A Duration can hold it.

// Traces and a consumer's retries are sends too, but a test cannot predict them.
bool IsApplicationSend(const proto::CommandView& command) {
  using proto::RequestCode;
  if (command.code != RequestCode::kSendMessage && command.code != RequestCode::kSendMessageV2 &&
      command.code != RequestCode::kSendBatchMessage)
    return false;
  const auto header =
      proto::DecodeHeader<proto::SendMessageRequestHeaderView>(command, proto::SendNameForm(command.code));
  return header.ok() && !IsRetryTopic(header->topic) && !IsDlqTopic(header->topic) &&
         !header->producer_group.starts_with(names::kTraceProducerGroup);
}

}  // namespace

class TestControls::LeadingEnv final : public Env, private Clock {
 public:
  explicit LeadingEnv(Env& real) : real_(real) {}
  Millis lead() const { return lead_.load(); }
  void set_lead(Millis lead) { lead_.store(lead); }

  Clock& clock() override { return *this; }
  Random NewRandom(std::string_view use) override { return real_.NewRandom(use); }
  FileSystem& files() override { return real_.files(); }
  Network& network() override { return real_.network(); }
  std::unique_ptr<Executor> NewExecutor(ExecutorOptions options) override {
    return real_.NewExecutor(std::move(options));
  }
  Result<std::unique_ptr<Executor>> TryNewExecutor(ExecutorOptions options) override {
    return real_.TryNewExecutor(std::move(options));
  }
  std::optional<SignalMask> CallerSignalMask() const override { return real_.CallerSignalMask(); }
  Logger& log() override { return real_.log(); }
  const ProcessIdentity& identity() const override { return real_.identity(); }

 private:
  MonoTime Monotonic() const override { return real_.clock().Monotonic(); }
  WallTime Wall() const override { return real_.clock().Wall() + lead(); }

  Env& real_;
  std::atomic<Millis> lead_{Millis(0)};
};

TestControls::TestControls(Env& real_env, std::string root)
    : real_env_(real_env), root_(std::move(root)), env_(std::make_unique<LeadingEnv>(real_env)) {}
TestControls::~TestControls() = default;

Env& TestControls::env() { return *env_; }

bool TestControls::Run(std::string_view command) {
  const std::vector<std::string_view> words = Split(command, ' ');
  if (words.size() == 2 && words[0] == "clock")
    return SetLead(Millis(ParseInt<int64_t>(words[1]).value_or(-1)));
  if (words.size() != 3 || words[0] != "fail") return false;
  const int32_t count = ParseInt<int32_t>(words[1]).value_or(-1);
  const int32_t code = ParseInt<int32_t>(words[2]).value_or(-1);
  if (count < 0 || code <= proto::ResponseCode::kSuccess) return false;
  const MutexLock lock(mutex_);
  failures_left_ = count;
  failure_code_ = code;
  return true;
}

bool TestControls::SetLead(Millis lead) {
  if (lead < env_->lead() || lead > kClockLeadMax) return false;
  if (lead == env_->lead()) return true;
  real_env_.log().Info("a test is advancing the clock", {{"lead_ms", lead.count()}});
  if (services_ != nullptr) {
    services_->SkipTime(lead - env_->lead(), [this, lead] { env_->set_lead(lead); });
    return true;
  }
  env_->set_lead(lead);
  if (const Status kept = KeepExpiryTime(); !kept.ok())
    real_env_.log().Warn("messages may expire by the advanced clock", {{"error", kept.ToString()}});
  return true;
}

// The store ignores a jump of the clock when it expires messages, but may not have noticed the jump before a
// restart. It would then trust the time of its newest record.
// Format: docs/internals/store-format/checkpoints.md "Expiry clock".
Status TestControls::KeepExpiryTime() {
  FileSystem& files = real_env_.files();
  const std::string path = store::PathOf(root_, store::StoreFile::kExpiryClock);
  if (Status s = CreateDirectoriesDurably(files, DirectoryOf(path)); !s.ok()) return s;
  return WriteFileAtomically(files, path,
                             StrCat(real_env_.clock().WallMillis(), " ", env().clock().WallMillis(), " 0"));
}

bool TestControls::RejectsSend(net::ServerRequest& request) {
  if (!IsApplicationSend(request.command())) return false;
  int32_t code = 0;
  {
    const MutexLock lock(mutex_);
    if (failures_left_ == 0) return false;
    --failures_left_;
    code = failure_code_;
  }
  net::ReplyError(request, code, "the send was rejected by TestBroker::FailNextSends");
  return true;
}

}  // namespace orbitmq::broker
