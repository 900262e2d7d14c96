// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <string>
#include <string_view>
#include <utility>

#include "common/base/random.h"
#include "common/base/strings.h"
#include "test/broker/failover/role_change_fixture.h"

namespace orbitmq::broker {

// The brokers of a randomized model-based test, with fault injection. An odd seed runs a single broker, an
// even seed a master and a slave. `Fixture` is RoleChangeTest or derives from it.
template <class Fixture>
class ModelCluster : public Fixture {
 public:
  void TestBody() override {}

 protected:
  explicit ModelCluster(uint64_t seed) : has_slave_(seed % 2 == 0), random_(seed) {}
  virtual void AdjustOptions(BrokerOptions& options) const = 0;

  BrokerOptions OptionsAt(const Endpoint& at) const {
    BrokerOptions options = at == this->leader_ ? this->Master() : this->Slave();
    options.broker_ip1 = at.host;
    if (has_slave_ && at == this->leader_) options.broker_role = BrokerRole::kSyncMaster;
    options.flush_disk_type = store::FlushMode::kSync;
    options.max_message_size = 16 << 10;
    options.mapped_file_size_commit_log = 96 << 10;
    options.mapped_file_size_consume_queue = 200 * 20;
    AdjustOptions(options);
    return options;
  }

  void StartAt(const Endpoint& at) {
    at == kMaster ? this->Start(OptionsAt(at)) : this->StartSlave(OptionsAt(at));
  }

  void StartAll() {
    if (std::getenv("ORBITMQ_TRACE") != nullptr) this->log_.EchoToStderr(true);
    StartAt(this->leader_);
    if (has_slave_) StartAt(follower_);
    AwaitMaster();
  }

  // Simulates a power loss only with SYNC_FLUSH, the only mode in which the broker promises to survive one.
  void KillAt(const Endpoint& at) {
    const bool power_loss = !random_.Chance(1, 2) && OptionsAt(at).flush_disk_type == store::FlushMode::kSync;
    const auto loss = power_loss ? sim::SimEnv::Loss::kPower : sim::SimEnv::Loss::kProcess;
    Trace(power_loss ? "power loss at " : "kill at ", at.host);
    if (at == kMaster) return this->Crash(loss);
    this->slave_env_->MarkKilled();
    this->slave_.reset();
    this->slave_env_->FinishKill(loss);
    this->slave_env_.reset();
    this->caller_ = this->NewCaller("client", "10.0.0.2");
  }

  template <class Fn>
  void Await(std::string_view what, Fn done) {
    if (passing() && !this->Eventually(done)) Fail(StrCat("timed out waiting for ", what));
  }

  void AwaitMaster() {
    Await("the slave", [this] {
      if (!has_slave_ || this->IsReplicating(follower_)) return true;
      // A former master truncates its log only after the new master has written past the same offset.
      this->caller_->CallAsync(
          this->SendRequest(SendArguments{.topic = "Other", .body = std::string(500, 'x')}), seconds(3),
          this->leader_);
      return false;
    });
    Await("the master", [this] {
      return this->SendAt(this->leader_, SendArguments{.topic = "Other"}) == ResponseCode::kSuccess;
    });
  }

  void MaybeDelayRestart() {
    if (random_.Chance(1, 3)) this->Run(milliseconds(random_.Between(1, 6000)));
  }

  void Restart() {
    Trace("restart");
    this->leader_ == kMaster ? this->Stop() : this->StopSlave();
    MaybeDelayRestart();
    StartAt(this->leader_);
  }

  void Promote() {
    std::swap(this->leader_, follower_);
    Await("the promotion", [this] {
      return this->UpdateConfig(this->leader_, "brokerRole=SYNC_MASTER\nbrokerId=0\n").code ==
             ResponseCode::kSuccess;
    });
  }

  void SwitchMaster() {
    Trace("switch");
    Await("the demotion",
          [this] { return this->UpdateConfig(this->leader_, kBecomeSlave).code == ResponseCode::kSuccess; });
    Promote();
  }

  WallTime Now() { return clock_env_.clock().Wall(); }
  void StepClocks(Millis step) {
    Trace("clock step of ", step.count(), " ms");
    clock_host_.skew = this->slave_host_.skew = this->broker_host_.skew += step;
  }

  template <class... Pieces>
  void Trace(const Pieces&... pieces) {
    this->log_.Add(StrCat("MODEL ", ToEpochMillis(Now()), " ", pieces...));
  }

  bool passing() const { return failure_.empty() && !this->HasFailure(); }
  void Fail(std::string why) {
    if (failure_.empty()) failure_ = std::move(why);
  }
  // The first failure, or an empty string if there was none.
  std::string first_failure() const {
    return failure_.empty() && this->HasFailure() ? "see above" : failure_;
  }

  const bool has_slave_;
  Random random_;
  Endpoint follower_ = kSlave;

 private:
  sim::SimHost clock_host_{"watch", "10.0.0.8", 8, {}};
  // Provides a clock that also works while no broker is running.
  sim::SimEnv clock_env_{this->scheduler_, this->network_, clock_host_, this->log_};
  std::string failure_;
};

// Runs `num_seeds` seeds starting at ORBITMQ_SEED. If ORBITMQ_OPERATIONS is set, runs enough seeds to reach
// that number of operations instead.
template <class Scenario>
void RunSeeds(int64_t operations_per_seed, int64_t num_seeds) {
  const char* requested = std::getenv("ORBITMQ_OPERATIONS");
  const int64_t total =
      requested == nullptr ? num_seeds * operations_per_seed : ParseInt<int64_t>(requested).value_or(0);
  ASSERT_GT(total, 0) << "ORBITMQ_OPERATIONS must be a positive number";
  const char* first = std::getenv("ORBITMQ_SEED");
  uint64_t seed = first == nullptr ? 1 : ParseInt<uint64_t>(first).value_or(1);
  for (int64_t done = 0; done < total; done += operations_per_seed, ++seed) {
    constexpr int64_t kSeedsPerReport = 50;
    if (done > 0 && done % (kSeedsPerReport * operations_per_seed) == 0)
      std::fputs(StrCat("[", done, "/", total, "] operations\n").c_str(), stderr);
    ASSERT_EQ(Scenario(seed).RunScenario(), "")
        << "reproduce with ORBITMQ_SEED=" << seed << " ORBITMQ_OPERATIONS=1";
  }
}

}  // namespace orbitmq::broker
