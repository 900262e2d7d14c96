// SPDX-License-Identifier: Apache-2.0
// Unit tests of the controller-mode replication components that need no network.
#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "broker/config/limits.h"
#include "broker/failover/master_health.h"
#include "broker/replication/boot_file.h"
#include "broker/replication/election_files.h"
#include "broker/replication/epoch_frames.h"
#include "broker/replication/in_sync_set.h"
#include "common/base/strings.h"
#include "remoting/protocol/codes.h"
#include "test/sim/sim_env.h"

namespace orbitmq::broker {
namespace {

using proto::ResponseCode;
using Members = std::set<BrokerId>;

EpochHistory HistoryOf(std::vector<Epoch> epochs) { return *EpochHistory::Of(std::move(epochs)); }
EpochHistory TwoEpochs() { return HistoryOf({{1, {0}}, {3, {258}}}); }

TEST(EpochHistoryTest, Text_MatchesApacheFormat_AndRoundTrips) {
  EXPECT_EQ(TwoEpochs().Text(), "2\n47133877\n1-0\n3-258\n");
  for (const EpochHistory& history : {EpochHistory(), TwoEpochs(), HistoryOf({{INT32_MAX, {INT64_MAX}}})}) {
    EXPECT_TRUE(*EpochHistory::Parse(history.Text()) == history);
  }
  EXPECT_TRUE(*EpochHistory::Parse("2\n0\n1-0\n3-258") == TwoEpochs()) << "a CRC of 0 is not checked";
}

TEST(EpochHistoryTest, Parse_Corrupt_IsRejectedOrUnchanged) {
  for (const char* text : {"-1\n0\n", "1\n0\n0-0\n", "1\n0\n1--5\n", "1\n0\n1\n", "1\n0\n2147483648-0\n",
                           "2\n0\n2-0\n2-5\n", "2\n0\n1-5\n2-4\n", "1\n0\n1-0\n2-0\n"}) {
    EXPECT_EQ(EpochHistory::Parse(text).status().code(), StatusCode::kCorrupt) << text;
  }
  const std::string valid = TwoEpochs().Text();
  for (size_t bit = 0; bit < 8 * valid.size(); ++bit) {
    EXPECT_FALSE(EpochHistory::Parse(valid.substr(0, bit / 8)).ok()) << bit;
    std::string text = valid;
    text[bit / 8] ^= static_cast<char>(1 << bit % 8);
    const auto read = EpochHistory::Parse(text);
    EXPECT_TRUE(!read.ok() || *read == TwoEpochs()) << bit;
  }
}

TEST(EpochHistoryTest, EpochAtOffset_SkipsEmptyEpochs) {
  const EpochHistory history = HistoryOf({{1, {10}}, {2, {20}}, {3, {20}}});
  for (const int64_t offset : {0, 19}) EXPECT_EQ(history.At({offset}).end.value, 20);
  EXPECT_EQ(history.At({20}).epoch.number, 3);
  EXPECT_EQ(history.At({20}).end.value, INT64_MAX);
}

TEST(EpochHistoryTest, AddEpoch_DropsEpochsBeyondLogEndAndOldestOverTheLimit) {
  EXPECT_TRUE(EpochHistory().WithNewEpoch(4, {99}) == HistoryOf({{4, {0}}}));
  EXPECT_TRUE(TwoEpochs().WithNewEpoch(4, {99}) == HistoryOf({{1, {0}}, {4, {99}}}));
  EpochHistory history;
  for (int32_t number = 1; number <= 1005; ++number) history = history.WithNewEpoch(number, {number});
  EXPECT_EQ(history.epochs().size(), limits::kEpochsMax);
  EXPECT_EQ(history.last(), 1005);
  EXPECT_FALSE(history.CommonEnd({2000}, {TwoEpochs(), {300}}).has_value());
}

// Any broker may be elected at any time, deposed masters keep writing, and slaves may stop after any step.
TEST(EpochHistoryTest, CommonEnd_AfterAnyElections_IsWhereTheLogsFirstDiffer) {
  struct Replica {
    EpochHistory history = HistoryOf({{1, {0}}});
    std::vector<int> log;  // Every entry is unique.
    bool writes = false;
    LogOffset end() const { return {std::ssize(log)}; }
  };
  for (uint64_t seed = 0; seed < 100; ++seed) {
    Random random(seed);
    Replica replicas[4];
    for (int step = 2; step < 300; ++step) {
      Replica& own = replicas[random.Below(4)];
      const Replica& other = replicas[random.Below(4)];
      const int64_t equal = std::ranges::mismatch(own.log, other.log).in1 - own.log.begin();
      ASSERT_EQ(own.history.CommonEnd(own.end(), {other.history, other.end()})->value, equal) << seed;
      if (random.Chance(1, 8)) {
        own.history = own.history.WithNewEpoch(step, own.end());
        own.writes = true;
      } else if (other.writes && other.history.last() >= own.history.last() && &own != &other) {
        own.writes = false;
        own.log.resize(equal);
        if (random.Chance(1, 4)) continue;
        own.history = other.history;
        own.log.assign(other.log.begin(), other.log.begin() + random.Between(equal, other.end().value));
      } else if (own.writes) {
        own.log.push_back(step);
      }
    }
  }
}

std::string HexString(std::string_view bytes) {
  std::string text;
  for (const uint8_t byte : bytes) text += {"0123456789abcdef"[byte / 16], "0123456789abcdef"[byte % 16]};
  return text;
}

template <class Frame, class Decode>
void ExpectEpochFrame(const Frame& frame, Decode decode, std::string hex) {
  const std::string bytes = EncodeEpochFrame(frame);
  std::erase(hex, ' ');
  EXPECT_EQ(HexString(bytes), hex);
  const auto read = decode(bytes + "more");
  ASSERT_TRUE(read.ok() && read->has_value()) << hex;
  EXPECT_TRUE(std::get<Frame>((*read)->frame) == frame) << hex;
  EXPECT_EQ((*read)->bytes, bytes.size());
  for (size_t size = 0; size < bytes.size(); ++size) {
    const auto part = decode(bytes.substr(0, size));
    EXPECT_TRUE(part.ok() && !part->has_value()) << hex << " truncated at " << size;
  }
}

// The expected bytes were written by hand from Apache's frame layout.
TEST(EpochFramesTest, EachKind_MatchesApacheBytes_AndWaitsForTheCompleteFrame) {
  ExpectEpochFrame(SlaveHandshake{true, false, 3}, DecodeSlaveFrame, "00000001 0001 0000 0000000000000003");
  ExpectEpochFrame(SlaveHandshake{false, false, 3, true}, DecodeSlaveFrame,
                   "00000001 0000 0002 0000000000000003");
  ExpectEpochFrame(SlaveHandshake{false, true, 3}, DecodeSlaveFrame, "00000001 0000 0001 0000000000000003");
  ExpectEpochFrame(LogOffset{258}, DecodeSlaveFrame, "00000002 0000000000000102");
  ExpectEpochFrame(MasterHandshake{{512}, TwoEpochs()}, DecodeMasterFrame,
                   "00000001 00000018 0000000000000200 00000003 "
                   "00000001 0000000000000000 00000003 0000000000000102");
  ExpectEpochFrame(EpochChunkHeader{{512}, 9, {3, {258}}, {-1}}, DecodeMasterFrame,
                   "00000002 00000009 0000000000000200 00000003 0000000000000102 ffffffffffffffff");
}

TEST(EpochFramesTest, InvalidFrame_IsRejectedBeforeItsBodyArrives) {
  for (const std::string& bytes :
       {std::string(8, '\0'), std::string("GET / HTTP/1.1\r\n"), EncodeEpochFrame(LogOffset{-1})}) {
    EXPECT_EQ(DecodeSlaveFrame(bytes).status().code(), StatusCode::kCorrupt) << HexString(bytes);
  }
  const auto changed = [](size_t at, char byte) {
    return EncodeEpochFrame(MasterHandshake{{512}, TwoEpochs()}).replace(at, 1, 1, byte);
  };
  for (const std::string& bytes :
       {changed(3, 0), changed(3, 3), changed(4, '\x80'), changed(4, 3), changed(7, 0), changed(7, 13),
        changed(8, '\x80'), changed(23, 0), changed(23, 3), changed(24, '\x80'), changed(24, 1),
        EncodeEpochFrame(EpochChunkHeader{{0}, INT32_MAX, {}, {}})}) {
    EXPECT_EQ(DecodeMasterFrame(bytes).status().code(), StatusCode::kCorrupt) << HexString(bytes);
  }
}

// A slave persists the history that it receives, and must be able to load it at the next startup.
TEST(EpochFramesTest, Handshake_TooManyEpochs_IsRejectedOrTrimmed) {
  std::vector<Epoch> epochs;
  for (int32_t number = 1; number <= 100'000; ++number) epochs.push_back({number, {number}});
  const auto read = DecodeMasterFrame(EncodeEpochFrame(MasterHandshake{{100'000}, HistoryOf(epochs)}));
  if (!read.ok()) return;
  EXPECT_LE(std::get<MasterHandshake>((*read)->frame).history.epochs().size(), limits::kEpochsMax);
}

Status ControllerError(int code) { return proto::StatusFromResponse(code, ""); }
Status NoResponse() { return {StatusCode::kUnknown, "timed out"}; }

// Broker 1 is the master and starts with a 100-byte log. Broker 2 is in sync.
class InSyncSetTest : public testing::Test {
 protected:
  void Connect(BrokerId id, int64_t offset) { set_.Connected(id, InSyncSet::Kind::kReplica, {offset}, now_); }
  // Advances the clock and returns the proposed set, which is empty if there is no proposal.
  Members ReviewAfter(int64_t millis) {
    now_.time += Millis(millis);
    return set_.ReviewMembership(rules_, now_).value_or(proto::SyncStateSet{}).sync_state_set;
  }
  int64_t Confirmed() { return set_.Confirm(now_.end).value; }

  InSyncSet::Rules rules_{1, Millis(1500), Millis(15'000)};
  InSyncSet::LogEndSample now_{{100}, {}};
  InSyncSet set_{1, {{1, 2}, 7}, now_};
};

TEST_F(InSyncSetTest, Member_NeverConnects_AckIsRequiredUntilControllerRemovesIt) {
  EXPECT_EQ(ReviewAfter(500), Members{});
  EXPECT_EQ(ReviewAfter(1), Members{1});
  EXPECT_EQ(ReviewAfter(1000), Members{}) << "one proposal at a time";
  set_.OnProposalFailed(ControllerError(ResponseCode::kControllerInvalidMaster), now_.time);
  EXPECT_EQ(Confirmed(), 0);
  EXPECT_FALSE(set_.inherited_log_confirmed());
  EXPECT_EQ(ReviewAfter(100), Members{1});
  set_.OnProposalAccepted({{1}, 8});
  set_.UpdateInSyncSet({{1, 2}, 7});
  EXPECT_EQ(Confirmed(), 100);
  EXPECT_TRUE(set_.inherited_log_confirmed());
}

TEST_F(InSyncSetTest, Member_Stalls_LeavesAndCannotRejoinImmediately) {
  Connect(2, 100);
  EXPECT_EQ(ReviewAfter(60'000), Members{}) << "an idle slave is not late";
  now_.end = {200};
  EXPECT_EQ(ReviewAfter(1500), Members{});
  EXPECT_EQ(set_.OffsetHeldBy(1, now_.end).value, 200);
  EXPECT_EQ(set_.OffsetHeldBy(3, now_.end).value, 100);
  EXPECT_EQ(ReviewAfter(1), Members{1});
  set_.OnProposalAccepted({{1}, 8});
  set_.Acked(2, {200}, now_);
  EXPECT_EQ(ReviewAfter(4999), Members{});
  EXPECT_EQ(ReviewAfter(1), (Members{1, 2}));
}

TEST_F(InSyncSetTest, Member_ReconnectsBelowConfirmedOffset_LeavesUnlessTooFewRemain) {
  Connect(2, 100);
  EXPECT_EQ(Confirmed(), 100);
  Connect(2, 50);
  EXPECT_EQ(set_.working_count(), 1);
  rules_.min_replicas = 2;
  EXPECT_EQ(ReviewAfter(1), Members{});
  rules_.min_replicas = 1;
  EXPECT_EQ(ReviewAfter(1), Members{1});
}

TEST_F(InSyncSetTest, Member_ProgressesTooSlowly_LeavesOnlyIfEnoughOthersKeepUp) {
  rules_.min_replicas = 2;
  rules_.wait_max = Millis(1500);
  set_.UpdateInSyncSet({{1, 2, 3}, 8});
  Connect(2, 100);
  Connect(3, 100);
  // Every 100 ms, the log grows by 100 bytes and a slow replica advances by one byte.
  int64_t slow = 100;
  const auto step = [&](bool second_keeps_up) {
    now_.end.value += 100;
    set_.Acked(2, second_keeps_up ? now_.end : LogOffset{slow + 1}, now_);
    set_.Acked(3, {++slow}, now_);
    return ReviewAfter(100);
  };
  for (int i = 0; i < 30; ++i) EXPECT_EQ(step(false), Members{});
  EXPECT_EQ(set_.working_count(), 3) << "sends are slow, but not rejected";
  EXPECT_EQ(step(true), (Members{1, 2}));
}

TEST_F(InSyncSetTest, Members_TooFewHealthy_AllStayEligible) {
  rules_.min_replicas = 2;
  set_.UpdateInSyncSet({{1, 2, 3}, 8});
  EXPECT_EQ(ReviewAfter(1000), Members{});
  EXPECT_EQ(Confirmed(), 0);
  Connect(3, 100);
  EXPECT_EQ(ReviewAfter(1), (Members{1, 3}));
}

TEST_F(InSyncSetTest, JoiningReplica_ProposalTimesOut_AckIsRequiredUntilEpochAdvances) {
  Connect(2, 100);
  Connect(3, 99);
  set_.Connected(4, InSyncSet::Kind::kLearner, {100}, now_);
  EXPECT_EQ(ReviewAfter(1), Members{});
  EXPECT_TRUE(set_.Acked(3, {100}, now_));
  EXPECT_EQ(ReviewAfter(1), (Members{1, 2, 3}));
  set_.OnProposalFailed(NoResponse(), now_.time);
  set_.Disconnected(3);
  set_.Acked(2, now_.end = {200}, now_);
  EXPECT_EQ(ReviewAfter(100), (Members{1, 2}));
  EXPECT_EQ(Confirmed(), 100);
  set_.OnProposalAccepted({{1, 2}, 8});
  EXPECT_EQ(Confirmed(), 200);
}

// Apache's controller compares the sets before it checks any epoch, so this rejection means that it already
// has the proposed set.
TEST_F(InSyncSetTest, JoiningReplica_ApacheControllerRejectsRetry_AckIsStillRequired) {
  Connect(2, 100);
  Connect(3, 100);
  EXPECT_EQ(ReviewAfter(1), (Members{1, 2, 3}));
  set_.OnProposalFailed(NoResponse(), now_.time);
  EXPECT_EQ(ReviewAfter(100), (Members{1, 2, 3}));
  set_.OnProposalFailed(ControllerError(ResponseCode::kControllerAlterSyncStateSetFailed), now_.time);
  set_.Disconnected(3);
  set_.Acked(2, now_.end = {200}, now_);
  EXPECT_EQ(Confirmed(), 100);
}

// Simulates a controller that receives proposals late, out of order or never, and whose responses may be
// lost.
class InSyncModel final {
 public:
  explicit InSyncModel(uint64_t seed)
      : random_(seed), rules_{1 + static_cast<int32_t>(seed % 3), Millis(1500), Millis(4000)} {}

  void Step() {
    now_.time += Millis(random_.Below(60));
    now_.end.value += random_.Between(0, 1);
    MoveSlave(random_.Between(2, 5));
    if (random_.Chance(1, 20)) set_.UpdateInSyncSet(sets_[random_.Below(sets_.size())]);
    if (auto proposal = set_.ReviewMembership(rules_, now_)) Propose(*proposal);
    if (!late_.empty() && random_.Chance(1, 10)) (void)Decide(late_[random_.Below(late_.size())]);
    if (pending_ && random_.Chance(1, 3)) Respond(*std::exchange(pending_, {}));
    confirmed_ = set_.Confirm(now_.end).value;
    for (const BrokerId id : sets_.back().sync_state_set)
      EXPECT_TRUE(id == 1 || slave_offsets_[id] >= confirmed_) << id;
  }
  bool made_progress() const { return sets_.size() > 3 && confirmed_ > 200; }

 private:
  void MoveSlave(BrokerId id) {
    if (random_.Chance(1, 15) && connected_.erase(id) > 0) return set_.Disconnected(id);
    if (connected_.contains(id)) {
      set_.Acked(id,
                 {slave_offsets_[id] = std::min(now_.end.value, slave_offsets_[id] + random_.Between(0, 40))},
                 now_);
    } else if (random_.Chance(1, 4) && connected_.insert(id).second) {
      set_.Connected(id, InSyncSet::Kind::kReplica, {slave_offsets_[id]}, now_);
    }
  }
  void Propose(const proto::SyncStateSet& proposal) {
    EXPECT_FALSE(std::exchange(pending_, proposal).has_value());
    const Members& before = sets_.at(proposal.sync_state_set_epoch).sync_state_set;
    EXPECT_GE(proposal.sync_state_set.size(), std::min<size_t>(rules_.min_replicas, before.size()));
    for (const BrokerId id : proposal.sync_state_set) {
      EXPECT_TRUE(before.contains(id) || slave_offsets_[id] >= std::max<int64_t>(confirmed_, 100)) << id;
    }
  }
  bool Decide(const proto::SyncStateSet& proposal) {
    if (proposal.sync_state_set_epoch != sets_.back().sync_state_set_epoch) return false;
    sets_.push_back({proposal.sync_state_set, proposal.sync_state_set_epoch + 1});
    return true;
  }
  void Respond(const proto::SyncStateSet& proposal) {
    const uint64_t outcome = random_.Below(6);
    if (outcome == 0) return set_.OnProposalFailed({StatusCode::kFailedPrecondition, "not sent"}, now_.time);
    if (outcome == 1)
      return set_.OnProposalFailed(ControllerError(ResponseCode::kControllerBrokerNotAlive), now_.time);
    if (outcome <= 3) {
      late_.push_back(proposal);
      if (late_.size() > 3) late_.erase(late_.begin());
      return set_.OnProposalFailed(
          outcome == 2 ? NoResponse() : ControllerError(ResponseCode::kControllerNotLeader), now_.time);
    }
    if (Decide(proposal)) return set_.OnProposalAccepted(sets_.back());
    set_.OnProposalFailed(ControllerError(ResponseCode::kControllerFencedSyncStateSetEpoch), now_.time);
    set_.UpdateInSyncSet(sets_.back());
  }

  Random random_;
  const InSyncSet::Rules rules_;
  InSyncSet::LogEndSample now_{{100}, {}};
  std::vector<proto::SyncStateSet> sets_{{{1, 2, 3}, 0}};  // The controller's sets, indexed by epoch.
  std::vector<proto::SyncStateSet> late_;
  std::optional<proto::SyncStateSet> pending_;
  std::map<BrokerId, int64_t> slave_offsets_;
  Members connected_;
  int64_t confirmed_ = 0;
  InSyncSet set_{1, sets_.front(), now_};
};

TEST(InSyncModelTest, AnyOrderOfEvents_KeepsTheInvariants) {
  for (uint64_t seed = 0; seed < 60 && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    InSyncModel model(seed);
    for (int step = 0; step < 2000 && !HasFailure(); ++step) model.Step();
    EXPECT_TRUE(model.made_progress());
  }
}

class MasterHealthTest : public testing::Test {
 protected:
  // Returns the evaluation after `samples` samples 100 ms apart, with `bytes` written before each.
  std::string After(int samples, int64_t bytes = 0) {
    std::string problem;
    for (int i = 0; i < samples; ++i) {
      sample_.time += Millis(100);
      sample_.request_threads_alive_at = sample_.time;
      sample_.written.value += bytes;
      problem = health_.Evaluate(sample_);
    }
    return problem;
  }
  MasterHealth health_;
  MasterHealth::Sample sample_;
};

TEST_F(MasterHealthTest, IdleOrBusyOrPaused_IsHealthy) {
  EXPECT_EQ(After(100), "");
  sample_.appends_pending = true;
  EXPECT_EQ(After(100, 1), "");
  sample_.time += Millis(60'000);
  EXPECT_EQ(After(1), "");
}

TEST_F(MasterHealthTest, LogStalls_IsUnhealthyForThirtySeconds) {
  sample_.is_master = true;
  sample_.appends_pending = true;
  EXPECT_EQ(After(15), "");
  EXPECT_NE(After(1).find("disk is too slow"), std::string::npos);
  EXPECT_NE(After(299, 1), "");
  EXPECT_EQ(After(1, 1), "");
}

TEST_F(MasterHealthTest, LogStalls_SlaveReportsItBeforeAMasterWould_ButOnlyWhileItLasts) {
  sample_.appends_pending = true;
  EXPECT_EQ(After(8), "");
  EXPECT_NE(After(1).find("disk is too slow"), std::string::npos);
  EXPECT_EQ(After(4, 1), "");
}

TEST_F(MasterHealthTest, RepeatedShortStalls_MakeMasterUnhealthy) {
  sample_.is_master = true;
  sample_.appends_pending = true;
  EXPECT_EQ(After(10) + After(1, 1), "");
  EXPECT_NE(After(10), "");
}

TEST_F(MasterHealthTest, TooFewReplicasFullDiskOrHang_IsUnhealthyUntilResolved) {
  sample_.too_few_replicas = true;
  EXPECT_EQ(After(20), "");
  EXPECT_NE(After(1).find("minInSyncReplicas"), std::string::npos);
  sample_.too_few_replicas = false;
  sample_.writable = {StatusCode::kResourceExhausted, "full"};
  EXPECT_EQ(After(1), "the store is not writable: full");
  sample_.writable = {};
  sample_.time += Millis(10'001);
  EXPECT_NE(health_.Evaluate(sample_).find("hang"), std::string::npos);
  EXPECT_EQ(After(1), "");
}

TEST_F(MasterHealthTest, TooFewReplicas_OnSlowDisks_SlavesGetTimeToSaveTheirFiles) {
  sample_.too_few_replicas = true;
  sample_.save_time = Millis(1000);
  EXPECT_EQ(After(100), "");
  EXPECT_NE(After(1).find("minInSyncReplicas"), std::string::npos);
}

TEST_F(MasterHealthTest, FullDisk_MasterReportsItAfterItsSlaves_EvenIfTheStoreRetries) {
  const Status full = Status(StatusCode::kResourceExhausted, "full").WithReason(Reason::kDiskFull);
  sample_.is_master = true;
  sample_.writable = full;
  EXPECT_EQ(After(14), "");
  sample_.writable = {};
  EXPECT_EQ(After(1), "");
  sample_.writable = full;
  EXPECT_NE(After(1), "");
}

// The store belongs to broker 2 and has two epochs.
class ElectionFilesTest : public testing::Test {
 protected:
  ElectionFilesTest() {
    options_.broker_cluster_name = "c";
    options_.broker_name = "b";
    options_.store_path_root_dir = "/s";
    options_.enable_controller_mode = true;
    EXPECT_TRUE(CreateDirectoriesDurably(env_.files(), "/s").ok());
    const auto files = *ElectionFiles::Load(env_, options_);
    EXPECT_TRUE(files->SaveId(2).ok() && files->SaveHistory(TwoEpochs()).ok());
  }
  // Simulates a power loss and a restart on a copy of the disk. Returns "id, last epoch" or the load error.
  std::string LoadAfterPowerLoss(uint64_t seed = 0) {
    sim::SimHost crashed("crashed", "10.0.0.2", seed, {});
    crashed.disk.CloneFrom(host_.disk);
    crashed.disk.Crash();
    sim::SimEnv env(scheduler_, network_, crashed, log_);
    const auto files = ElectionFiles::Load(env, options_);
    return files.ok() ? StrCat((*files)->loaded_id(), ", ", (*files)->history()->last())
                      : files.status().ToString();
  }
  void Remove(const std::string& name) {
    EXPECT_TRUE(env_.files().Remove("/s/" + name).ok() && env_.files().SyncDirectory("/s").ok());
  }

  sim::Scheduler scheduler_{1};
  sim::SimNetwork network_{scheduler_, {}};
  sim::SimHost host_{"b", "10.0.0.1", 1, {}};
  sim::SimLog log_;
  sim::SimEnv env_{scheduler_, network_, host_, log_};
  BrokerOptions options_;
};

TEST_F(ElectionFilesTest, DiskIsFull_StartsAndAssumesPowerLossNextTime) {
  options_.flush_disk_type = store::FlushMode::kAsync;
  BootFile boot(env_, options_);
  ASSERT_TRUE(boot.Load(false).ok() && boot.SaveCleanShutdown().ok());
  host_.disk.SetQuota(host_.disk.UsedBytes());
  ASSERT_TRUE(boot.Load(false).ok());
  EXPECT_FALSE(boot.lost_tail());
  host_.disk.SetQuota(uint64_t{1} << 30);
  ASSERT_TRUE(boot.Load(false).ok());
  EXPECT_TRUE(boot.lost_tail());
}

TEST_F(ElectionFilesTest, ReuseMarker_CannotBeCreated_IsRetriedWithTheLowestOffset) {
  BootFile boot(env_, options_);
  host_.disk.DenyCreate("/");
  boot.MarkReuse(LogOffset{100});
  host_.disk.DenyCreate({});
  boot.MarkReuse(LogOffset{200});
  BootFile restarted(env_, options_);
  ASSERT_TRUE(restarted.Load(false).ok());
  EXPECT_EQ(restarted.reused_from(), LogOffset{100});
}

TEST_F(ElectionFilesTest, PowerLoss_AtAnyStepOfASave_LeavesTheIdAndAHistory) {
  EXPECT_EQ(*ReadWholeFile(env_.files(), "/s/brokerIdentity", 99), "c#b#2");
  const auto files = *ElectionFiles::Load(env_, options_);
  std::set<std::string> found;
  host_.disk.SetObserver([&](const sim::SimDisk::Operation&) {
    for (uint64_t seed = 0; seed < 8; ++seed) found.insert(LoadAfterPowerLoss(seed));
  });
  EXPECT_TRUE(files->SaveHistory(TwoEpochs().WithNewEpoch(4, {300})).ok());
  host_.disk.SetObserver({});
  EXPECT_EQ(found, (std::set<std::string>{"2, 3", "2, 4"}));
  EXPECT_EQ(LoadAfterPowerLoss(), "2, 4");
}

TEST_F(ElectionFilesTest, SaveHistory_DiskFull_KeepsPreviousHistory) {
  const auto files = *ElectionFiles::Load(env_, options_);
  host_.disk.SetQuota(0);
  EXPECT_FALSE(files->SaveHistory(TwoEpochs().WithNewEpoch(4, {300})).ok());
  EXPECT_EQ(files->history()->last(), 3);
  EXPECT_EQ(LoadAfterPowerLoss(), "2, 3");
}

TEST_F(ElectionFilesTest, Load_HistoryLost_DiscardsTheIdPermanently) {
  Remove("epochFileCheckpoint");
  Remove("epochFileCheckpoint.bak");
  host_.disk.SetObserver([this](const sim::SimDisk::Operation&) { EXPECT_EQ(LoadAfterPowerLoss(), "0, 0"); });
  EXPECT_EQ((*ElectionFiles::Load(env_, options_))->loaded_id(), 0);
  host_.disk.SetObserver({});
}

TEST_F(ElectionFilesTest, Load_AcceptMissing_DiscardsTheIdPermanently) {
  options_.accept_missing = true;
  EXPECT_EQ((*ElectionFiles::Load(env_, options_))->loaded_id(), 0);
  options_.accept_missing = false;
  EXPECT_EQ(LoadAfterPowerLoss(), "0, 3");
}

TEST_F(ElectionFilesTest, Load_ForeignOrCorruptId_IsRejectedUntilRemoved) {
  for (const char* text : {"c#other#2", "c#b#0", "c#b#", "c#b#2x", ""}) {
    ASSERT_TRUE(WriteFileAtomically(env_.files(), "/s/brokerIdentity", text).ok());
    EXPECT_NE(LoadAfterPowerLoss().find("require 'c#b#ID'"), std::string::npos) << text;
  }
  Remove("brokerIdentity");
  EXPECT_EQ(LoadAfterPowerLoss(), "0, 3");
}

TEST_F(ElectionFilesTest, CheckMode_WithoutControllers_RejectsAStoreWithEpochs) {
  EXPECT_TRUE(ElectionFiles::CheckMode(env_, options_).ok());
  options_.enable_controller_mode = false;
  EXPECT_EQ(ElectionFiles::CheckMode(env_, options_).code(), StatusCode::kInvalidArgument);
  options_.store_path_root_dir = "/other";
  EXPECT_TRUE(ElectionFiles::CheckMode(env_, options_).ok());
  EXPECT_EQ(*ElectionFiles::Load(env_, options_), nullptr);
}

}  // namespace
}  // namespace orbitmq::broker
