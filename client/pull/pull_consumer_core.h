// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "client/group/group_member.h"
#include "client/pull/poll_buffer.h"
#include "client/pull/queue_offsets.h"
#include "client/runtime/blocking_wait.h"
#include "common/env/async.h"
#include "orbitmq/pull_consumer.h"

namespace orbitmq::client {

// The implementation of PullConsumer: feeds the messages of a GroupMember into a PollBuffer. Only Poll with a
// non-zero timeout blocks, so the simulator can use this class.
//
// Threads: public methods are thread-safe unless stated otherwise. Completions run on the loop, which owns
// everything else.
// Invariants: (1) the buffer has an entry for each assigned queue; (2) a message stays in its queue's window
// until the buffer reports it as finished.
class PullConsumerCore final : public GroupConsumer, public std::enable_shared_from_this<PullConsumerCore> {
 public:
  static Result<std::shared_ptr<PullConsumerCore>> Start(const std::shared_ptr<ClientRuntime>& runtime,
                                                         PullConsumerOptions options);

  ~PullConsumerCore() override;

  // See PullConsumer. Topic names in arguments and results are qualified, except in subscriptions, polls and
  // commits.
  Status Subscribe(const Subscription& subscription);
  Status Unsubscribe(const std::string& topic);
  void Assign(const std::vector<MessageQueue>& queues, const std::vector<Subscription>& filters,
              Completion<Done> done);
  std::vector<MessageQueue> Assignment() const { return buffer_.Queues(); }
  Result<PollResult> Poll(Millis timeout, size_t messages_max);
  void PollAsync(Millis timeout, size_t messages_max, PollCallback callback);
  void Statistics(Completion<ConsumerStatistics> done) { member_.Statistics(std::move(done)); }
  Status Pause(const std::vector<MessageQueue>& queues) { return ForEachQueue(queues, &PollBuffer::Pause); }
  Status Resume(const std::vector<MessageQueue>& queues) { return ForEachQueue(queues, &PollBuffer::Resume); }
  void Seek(const MessageQueue& queue, SeekTarget target, Completion<Done> done);
  void Position(const MessageQueue& queue, Completion<int64_t> done);
  void CommitPositions(Completion<Done> done);
  void Commit(const std::map<MessageQueue, int64_t>& offsets, Completion<Done> done);
  void CommitMessage(const ReceivedMessage& message, Completion<Done> done);
  void Queues(const std::string& topic, Completion<std::vector<MessageQueue>> done);
  void Offsets(const MessageQueue& queue, Completion<OffsetRange> done);
  void Committed(const MessageQueue& queue, Completion<std::optional<int64_t>> done);
  void WhenStartOffsetsResolved(Completion<Done> done) { member_.WhenStartOffsetsResolved(std::move(done)); }
  const std::string& client_id() const { return instance().client_id(); }
  ClientInstance& instance() const { return member_.instance(); }

  CallbackThread& callbacks() const { return member_.callbacks(); }
  const Namespace& name_space() const { return member_.name_space(); }

  // Required by DestroyHandle. This consumer has no listener, so there is nothing to drain.
  void Shutdown(Duration drain, Completion<Done> done);
  bool OnOwnThread() const { return instance().loop().Current() || callbacks().Current(); }
  bool detached() const { return false; }
  void JoinThreads() { callbacks().Stop(kShutdownLogInterval, options().group); }
  ClientLog& log() { return member_.log(); }
  const ConsumerSettings& options() const { return member_.options(); }

  // GroupConsumer, on the loop.
  bool joins_group() const override { return mode_.load() != Mode::kAssigned; }
  void ComputeAssignment(const std::string& topic, Completion<QueueAssignment> done) override;
  void Acquire(const QueuePtr& queue) override;
  void Release(const QueuePtr& queue) override;
  bool DiscardMovedMessages(const QueuePtr& queue) override;
  void OnAccessDenied(const Status& error) override { buffer_.PutError(error); }
  void OnPulled(const QueuePtr& queue, std::vector<ReceivedMessage> messages) override;
  void Describe(proto::ConsumerRunningInfo& info) override;

 private:
  enum class Mode : uint8_t { kUndecided, kSubscribed, kAssigned };
  // Lets a job on the application's executor, which may outlive this object, use it safely.
  struct Liveness {
    Mutex mutex;
    PullConsumerCore* core ORBITMQ_GUARDED_BY(mutex) = nullptr;  // Null once the destructor has started.
  };
  class AsyncPoll;
  struct AssignedTopic {
    Subscription subscription;
    std::vector<MessageQueue> queues;
  };
  using AssignedTopics = std::map<std::string, AssignedTopic>;
  using ManualCommits = std::map<MessageQueue, ManualCommit>;

  PullConsumerCore(std::shared_ptr<ClientInstance> joined, const PullConsumerOptions& config,
                   std::shared_ptr<OffsetFile> offset_file);
  Duration request_timeout() const { return instance().options().request_timeout; }

  // Starts a coroutine on the loop, or fails `done` if the consumer has stopped by then.
  template <class T>
  void Run(Async<T> task, Completion<T> done);
  // Like Run, but first waits for the earlier seeks in `queue`, or in all queues if it is unset.
  template <class T>
  void RunAfterSeeks(std::optional<MessageQueue> queue, Async<T> task, Completion<T> done);
  // The part of Run that executes on the loop.
  template <class T>
  Task Starter(Async<T> task, Completion<T> done);

  Status SetMode(Mode mode);
  Status ForEachQueue(const std::vector<MessageQueue>& queues,
                      bool (PollBuffer::*change)(const MessageQueue&));
  static Result<AssignedTopics> GroupByTopic(const std::vector<MessageQueue>& queues,
                                             const std::vector<Subscription>& filters);
  Async<Done> SetAssigned(std::vector<MessageQueue> queues, std::vector<Subscription> filters);
  Status BeginPoll(Millis timeout, size_t messages_max);
  // Takes a result from the buffer and prepares it for the application. Must not run on the loop.
  Result<PollResult> TakeResult(Duration timeout);
  // Applies a Pause or Resume to the queues' pulls. Runs on the loop.
  void ApplyPauses(const std::vector<MessageQueue>& queues);
  void Decompress(PollResult& polled);
  void CollectProgress();
  void ScheduleLingerEnd(MonoTime time);
  void ReportFetchLimit(const ConsumerQueue& queue);
  void Remove(const QueuePtr& queue);
  void QueueSeek(const MessageQueue& queue, SeekTarget target, Completion<Done> done);
  Async<Done> SeekTo(MessageQueue queue, SeekTarget target);
  Async<int64_t> AwaitPosition(MessageQueue name);
  // The offset at which Poll continues, or 0 if the start offset is not resolved.
  int64_t PositionOf(const ConsumerQueue& queue) const;
  // `returned` is the result of the PollBuffer::Finish that began the commit.
  Async<Done> CommitReturned(PollBuffer::ReturnedEnds returned);
  Async<Done> CommitManually(ManualCommits commits);
  // Whether only the broker can tell if the offset is past the end of the queue.
  bool MayBePastEnd(const MessageQueue& name, const ManualCommit& commit) const;
  // `rejected` is the error of other queues in the same commit, and takes precedence in the result.
  Async<Done> Persist(std::vector<QueuePtr> queues, Status rejected);

  std::atomic<Mode> mode_;
  GroupMember member_;
  PollBuffer buffer_;
  const std::shared_ptr<Liveness> liveness_ = std::make_shared<Liveness>();

  // Owned by the loop.
  Timer poll_timer_;
  std::optional<Timer> linger_timer_;  // Set while a buffered message may be waiting for a full batch.
  // For each unfinished seek, oldest first, the calls that wait for it.
  std::map<MessageQueue, std::deque<std::vector<Completion<Done>>>> seeks_;
  bool commit_awaits_seeks_ = false;  // Stays set until seeks_ is empty.
  AssignedTopics assigned_topics_;
  std::map<MessageQueue, Timer>
      revocation_timers_;  // Revoked queues, kept for the application's final commit.
  std::set<std::pair<std::string, std::string>>
      committed_topic_brokers_;  // (topic, broker) pairs already committed to.
};

}  // namespace orbitmq::client
