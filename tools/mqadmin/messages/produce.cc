// SPDX-License-Identifier: Apache-2.0
// The produce command (an OrbitMQ extension): sends each line of its input as a message.
#include <algorithm>
#include <functional>
#include <mutex>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "client/message/apache_rules.h"
#include "common/base/strings.h"
#include "common/config/text_file.h"
#include "common/message/message_properties.h"
#include "orbitmq/producer.h"
#include "tools/admin/actions/sending.h"
#include "tools/admin/preview/change_checks.h"
#include "tools/admin/text/java_format.h"
#include "tools/admin/text/plural.h"
#include "tools/mqadmin/messages/produce_options.h"
#include "tools/mqadmin/print/send_report.h"
#include "tools/mqadmin/session/election_wait.h"
#include "tools/mqadmin/session/session.h"
#include "tools/mqadmin/text/input_file.h"
#include "tools/mqadmin/text/line_source.h"

namespace orbitmq::tools {
namespace {

constexpr size_t kBodyBytesMax = size_t{4} << 20;
// JSON needs up to six bytes for each byte of the body. The rest is for the properties.
constexpr size_t kDumpLineBytesMax = 7 * kBodyBytesMax;
constexpr Millis kInterruptPollInterval{200};

constexpr TableFormat kHandles = {"recallHandles", "%-8s %s%n", "%-8s %s%n", "#Line|#Recall Handle"};

double SecondsSince(Session& session, MonoTime begin) {
  return std::chrono::duration<double>(session.env().clock().Monotonic() - begin).count();
}

// Converts input lines to messages. Run calls `send` with each message and its line number until the input
// ends or `send` returns false.
class LineFeed final {
 public:
  // Reads standard input if `file` has no stream. `on_poll` is called before each read, and periodically
  // while waiting for input.
  LineFeed(Session& session, const ProduceOptions& settings, const InputFile& file,
           std::function<void()> on_poll)
      : session_(session),
        settings_(settings),
        file_(file),
        on_poll_(std::move(on_poll)),
        lines_(file.stream ? *file.stream : session.input(),
               settings.dump ? kDumpLineBytesMax : kBodyBytesMax, [this] { return MayRead(); }) {}

  template <class Send>
  Status Run(Send send) {
    while (lines_.number() < settings_.lines.last()) {
      if (session_.Interrupted()) return {StatusCode::kCancelled, kInterrupted};
      auto line = lines_.Next();
      if (!line.ok()) return line.status();
      if (!line->has_value()) break;
      read_bytes_ += std::ssize(**line) + 1;
      if (!settings_.lines.Contains(lines_.number())) continue;
      if (Status text = Clean(**line); !text.ok()) return text;
      if ((*line)->empty()) {
        ++empty_;
        continue;
      }
      if (next_index_ == 0 && !settings_.dump && !settings_.raw && LooksLikeDumpLine(**line))
        session_.Warn(
            "the input looks like a dump; without --dump, each whole line becomes a message's body");
      auto message = MessageOfLine(settings_, **std::move(line));
      if (!message.ok()) return message.status().Annotate(StrCat("line ", lines_.number()));
      Throttle();
      if (!send(*std::move(message), lines_.number())) return {};
    }
    finished_ = true;
    return {};
  }
  // The number of empty lines. They are skipped, because a message needs a body.
  int64_t empty() const { return empty_; }
  // Whether all selected lines were passed to `send`.
  bool finished() const { return finished_; }
  std::string Progress(int64_t sent) const {
    const double rate = static_cast<double>(sent) / SecondsSince(session_, begin_);
    std::string text = StrCat(sent, " sent, ", JavaFixed(rate, 0), " msgs/s");
    if (file_.bytes > 0)
      StrAppend(text, ", ", std::min<int64_t>(100, 100 * read_bytes_ / file_.bytes), "% of the file");
    return text;
  }

 private:
  Status Clean(std::string& line) const {
    if (settings_.raw) return {};
    auto text = CleanLine(line);
    if (text.ok() && line.contains('\0'))
      text =
          Status(StatusCode::kInvalidArgument, "the text has a zero byte, as UTF-16 does; save it as UTF-8");
    if (!text.ok()) {
      return {StatusCode::kFailedPrecondition,
              StrCat("line ", lines_.number(), ": ", text.status().text(),
                     settings_.dump ? "" : ", or send the exact bytes with --raw")};
    }
    if (text->size() != line.size()) line = std::string(*text);
    return {};
  }
  // Waits for input. Returns false if the user interrupts the command.
  bool MayRead() {
    const auto ready = file_.stream ? nullptr : session_.process().input_ready;
    while (!session_.Interrupted()) {
      on_poll_();
      if (ready == nullptr || ready(kInterruptPollInterval)) return true;
    }
    return false;
  }
  // Enforces --rate by waiting until the next message is due.
  void Throttle() {
    const int64_t number = next_index_++;
    if (settings_.rate == 0 || session_.dry_run()) return;
    const MonoTime due = begin_ + std::chrono::nanoseconds(number * 1'000'000'000 / settings_.rate);
    const Duration wait = due - session_.env().clock().Monotonic();
    if (wait > Duration::zero()) session_.admin().Pause(wait);
  }

  Session& session_;
  const ProduceOptions& settings_;
  const InputFile& file_;
  std::function<void()> on_poll_;
  LineSource lines_;
  const MonoTime begin_ = session_.env().clock().Monotonic();
  int64_t next_index_ = 0;
  int64_t empty_ = 0;
  int64_t read_bytes_ = 0;
  bool finished_ = false;
};

// Limits the sends in flight to what the brokers have recently taken, because under a quota a longer backlog
// would time out. Also keeps long lines within the SDK's memory budget.
class LineWindow final {
 public:
  // Returns how many sends may be in flight with the next one. `sent` counts the completed ones.
  int64_t Admit(size_t bytes, int64_t sent, MonoTime now) {
    constexpr int64_t kCountMin = 512;
    constexpr Millis kPeriod{100};
    constexpr size_t kBytesMax = size_t{32} << 20;
    if (now >= period_end_) {
      sent_before_previous_ = now < period_end_ + kPeriod ? sent_before_current_ : sent;
      sent_before_current_ = sent;
      period_end_ = now + kPeriod;
    }
    bytes_ += bytes;
    if (bytes_ <= kBytesMax) return std::max(kCountMin, sent - sent_before_previous_);
    bytes_ = bytes;
    return 1;
  }

 private:
  MonoTime period_end_{};
  int64_t sent_before_previous_ = 0;
  int64_t sent_before_current_ = 0;
  size_t bytes_ = 0;  // Since nothing was in flight.
};

// Passes recall handles from the SDK's callbacks to the output.
// Threads: Add on any thread, Print on the main thread.
class RecallHandles final {
 public:
  void Add(int64_t line, const std::string& handle) {
    if (handle.empty()) return;
    const std::lock_guard<std::mutex> lock(mutex_);
    unprinted_.emplace_back(line, handle);
  }
  void Print(Session& session) {
    Output& out = session.out();
    for (const auto& [line, handle] : Take()) {
      session.ClearProgress();
      if (!std::exchange(begun_, true)) out.TableHeader(kHandles);
      out.Row(kHandles, {line, handle});
    }
  }

 private:
  std::vector<std::pair<int64_t, std::string>> Take() {
    const std::lock_guard<std::mutex> lock(mutex_);
    return std::exchange(unprinted_, {});
  }

  std::mutex mutex_;
  std::vector<std::pair<int64_t, std::string>> unprinted_;
  bool begun_ = false;
};

// Collects the numbers of the lines whose sends failed. There are at most kProduceInFlightMax.
// Threads: Add on any thread, Report on the main thread.
class FailedLines final {
 public:
  void Add(int64_t line) {
    const std::lock_guard<std::mutex> lock(mutex_);
    lines_.insert(line);
  }
  // Tells the user which lines have failed, and returns them. `last_line` is the last one whose send was
  // started.
  LineRanges Report(Session& session, int64_t last_line) {
    const std::set<int64_t> lines = Take();
    LineRanges ranges;
    for (const int64_t line : lines) ranges.Append(line, line);
    if (lines.empty()) return ranges;
    session.out().JsonField("failedLines", Json::ArrayOf(lines));
    session.out().JsonField("lastLine", last_line);
    if (*lines.begin() == last_line) return ranges;
    session.Warn(StrCat("stopped after line ", last_line,
                        ", which was already in flight; failed lines: ", ranges.ToString(", ")));
    return ranges;
  }

 private:
  std::set<int64_t> Take() {
    const std::lock_guard<std::mutex> lock(mutex_);
    return std::exchange(lines_, {});
  }

  std::mutex mutex_;
  std::set<int64_t> lines_;
};

void PrintHowToResume(Session& session, const LineRanges& unsent) {
  if (unsent.empty()) return;
  session.out().JsonField("resumeLines", unsent.ToString());
  session.Warn(StrCat("to resume, run the command on the same input with --lines ", unsent.ToString()));
}

void PrintTotals(Session& session, const MessageTally::Metrics& totals, int64_t empty, double seconds) {
  Output& out = session.out();
  const double rate = seconds > 0 ? static_cast<double>(totals.count) / seconds : 0;
  out.Line(StrCat("sent ", Pluralize(totals.count, "message"), ", ", FormatByteCount(totals.bytes), " in ",
                  JavaFixed(seconds, 2), " s (", JavaFixed(rate, 0), " msgs/s)",
                  totals.failed > 0 ? StrCat(", ", totals.failed, " failed") : std::string(),
                  empty > 0 ? StrCat(", ", Pluralize(empty, "empty line"), " skipped") : std::string()));
  out.JsonField("sent", totals.count);
  out.JsonField("bytes", totals.bytes);
  out.JsonField("failed", totals.failed);
  ReportNotDurable(session, totals.not_durable);
  out.JsonField("emptyLines", empty);
  out.JsonField("seconds", seconds);
  out.JsonField("messagesPerSecond", rate);
}

Status PrintDryRun(Session& session, const ProduceOptions& settings, const InputFile& file) {
  const auto queues = WritableQueues(session.cluster(), settings.message.topic);
  if (!queues.ok()) return queues.status();
  const PropertyMap delay = {
      {std::string(property::kTimerDelayMs), StrCat(settings.message.deliver_after.count())},
      {std::string(property::kTimerDeliverMs), StrCat(ToEpochMillis(settings.message.deliver_at))}};
  if (Status valid = PrecheckDelay(session.cluster(), queues->front().broker, delay); !valid.ok())
    return valid;
  int64_t count = 0;
  int64_t bytes = 0;
  LineFeed feed(session, settings, file, [] {});
  const Status read = feed.Run([&](const Message& message, int64_t) {
    ++count;
    bytes += std::ssize(message.body);
    return true;
  });
  session.out().Message(StrCat("would send ", Pluralize(count, "message"), ", ", FormatByteCount(bytes),
                               " to topic ", settings.message.topic));
  return read;
}

// A line that the SDK rejects is a failure of that line, not a usage error.
Status AsLineFailure(const Status& status) {
  if (!IsUsageError(status)) return status;
  return {StatusCode::kFailedPrecondition, status.text()};
}

// Returns how long a send should wait for a new master.
Result<Millis> AwaitWritableQueue(Session& session, const std::string& topic) {
  auto route = RouteForSending(session.cluster(), topic);
  if (!route.ok()) return route.status();
  ElectionWait election(session, *route);
  const auto is_electing = [&topic](const proto::TopicRouteData& current) {
    return QueuesOfRoute(current, topic, proto::kPermWrite).empty() &&
           !std::ranges::all_of(current.broker_datas,
                                [](const auto& group) { return MasterAddress(group).has_value(); });
  };
  const Status no_master(StatusCode::kUnavailable, StrCat("topic ", topic, " has no master"));
  while (route.ok() && is_electing(*route) && election.ShouldRetry(no_master))
    route = RouteForSending(session.cluster(), topic);
  if (!route.ok()) return route.status();
  if (const auto queues = WritableQueues(*route, topic); !queues.ok()) return queues.status();
  return Millis(election.possible() ? ElectionWait::kTimeout : Millis(0));
}

// Waits until fewer than `count` sends are in flight, which can take as long as an election. After an
// interrupt, the producer's shutdown ends the remaining ones, and the result is false.
bool AwaitSends(Session& session, Producer& producer, MessageTally& tally, int64_t count) {
  while (!tally.AwaitFewerThan(count, kInterruptPollInterval)) {
    session.ReportProgress(StrCat(tally.count(), " sent; waiting for the broker, or for a new master"));
    if (!session.Interrupted()) continue;
    (void)producer.Shutdown(std::chrono::duration_cast<Millis>(session.admin().timeout()));
    tally.AwaitAll();
    return false;
  }
  return true;
}

Result<Producer> StartProducer(Session& session, const ProduceOptions& settings, Millis election_timeout) {
  ProducerOptions options = ToolProducerOptions(session.cluster());
  options.message_bytes_max = kBodyBytesMax;
  options.async_timeout = std::max(options.async_timeout, election_timeout);
  // No line may pass a failed one of its key, or resuming would store them in the wrong order.
  options.ordered = settings.dump;
  // Apache's clients can store tags that the SDK rejects.
  std::optional<client::ApacheRulesScope> any_tag;
  if (settings.dump) any_tag.emplace();
  return Producer::Start(std::move(options));
}

Status RunProduce(Session& session) {
  const auto settings = ParseProduceOptions(session.args());
  if (!settings.ok()) return settings.status();
  const Result<InputFile> file = settings->file ? OpenInputFile(*settings->file) : InputFile();
  if (!file.ok()) return file.status();
  // Fail before waiting for input if the topic or the NameServer is unavailable.
  const auto timeout = AwaitWritableQueue(session, settings->message.topic);
  if (!timeout.ok()) return timeout.status();
  if (session.dry_run()) return PrintDryRun(session, *settings, *file);
  auto producer = StartProducer(session, *settings, *timeout);
  if (!producer.ok()) return producer.status();
  MessageTally tally(settings->in_flight);
  LineWindow window;
  FailedLines failed_lines;
  int64_t last_line = 0;
  bool interrupted = false;
  RecallHandles handles;
  LineFeed feed(session, *settings, *file, [&] { handles.Print(session); });
  const MonoTime begin = session.env().clock().Monotonic();
  const Status read = feed.Run([&](Message message, int64_t number) {
    const int64_t limit = window.Admit(message.body.size(), tally.count(), session.env().clock().Monotonic());
    interrupted = !AwaitSends(session, *producer, tally, std::min(limit, settings->in_flight));
    if (interrupted) return false;
    if (!tally.BeginSend()) {
      tally.EndSend();
      return false;
    }
    last_line = number;
    SendOptions chosen{.sharding_key = ShardingKeyOf(*settings, message)};
    const size_t bytes = message.body.size();
    producer->SendAsync(std::move(message), std::move(chosen),
                        [&tally, &handles, &failed_lines, number, bytes](const Result<SendResult>& result) {
                          if (!result.ok()) {
                            failed_lines.Add(number);
                            return tally.Complete(result.status().Annotate(StrCat("line ", number)), bytes);
                          }
                          handles.Add(number, result->recall_handle);
                          tally.Complete(result, bytes);
                        });
    handles.Print(session);
    if (session.ProgressDue()) session.ReportProgress(feed.Progress(tally.count()));
    return true;
  });
  AwaitSends(session, *producer, tally, 1);
  handles.Print(session);
  session.ClearProgress();
  const MessageTally::Metrics totals = tally.Read();
  PrintTotals(session, totals, feed.empty(), SecondsSince(session, begin));
  LineRanges unsent = failed_lines.Report(session, last_line);
  if (!feed.finished()) unsent.AppendAfter(last_line, settings->lines);
  // Lines that were typed cannot be read again.
  const bool typed = !file->stream && session.process().input_is_terminal;
  if (last_line > 0 && !typed) PrintHowToResume(session, unsent);
  if (totals.failed > 0) return AsLineFailure(totals.first_failure);
  return interrupted ? Status(StatusCode::kCancelled, kInterrupted) : read;
}

constexpr CliOption kProduce[] = {
    {"t", "topic", ValueKind::kTopic, Need::kRequired, "topic name"},
    {"", "dump", ValueKind::kFlag, Need::kOptional,
     "read the output of consume --json or deadLetters --json, and restore each message's body, tag, keys, "
     "sharding key and properties"},
    {"", "lines", ValueKind::kText, Need::kOptional,
     "send only these lines of the input, such as 7,20-25,90-, to resume after a failure (default: all)"},
    {"l", "liteTopic", ValueKind::kText, Need::kOptional, "send to this lite topic; -t names its parent"},
    {"k", "key", ValueKind::kText, Need::kOptional, "space-separated keys to set on every message"},
    {"s", "key-separator", ValueKind::kText, Need::kOptional,
     "split each line into key and body at this separator; accepts escapes such as \\t and \\x20"},
    {"", "key-field", ValueKind::kText, Need::kOptional,
     "each line is a JSON object; take the key from this field, such as id or customer.id"},
    {"", "tag-field", ValueKind::kText, Need::kOptional,
     "each line is a JSON object; take the tag from this field"},
    {"", "by-key", ValueKind::kFlag, Need::kOptional, "send messages with the same key to the same queue"},
    {"", "raw", ValueKind::kFlag, Need::kOptional,
     "send the exact bytes between newlines, instead of UTF-8 text without byte-order marks and CRLF "
     "endings"},
    {"c", "tags", ValueKind::kText, Need::kOptional, "tag to set on every message"},
    {"p", "properties", ValueKind::kText, Need::kOptional,
     "properties to set on every message, as name=value,name=value"},
    {"d", "delay", ValueKind::kInt, Need::kOptional, "delay level, from 1 to 18 (default: no delay)"},
    kDeliverAtOption,
    kDeliverAfterOption,
    {"", "in-flight", ValueKind::kLong, Need::kOptional,
     "maximum number of in-flight sends; with 1, no line is sent after a failed one (default: 8192)"},
    {"r", "rate", ValueKind::kLong, Need::kOptional,
     "maximum send rate in messages per second (default: unlimited)"}};

constexpr WordSpec kProduceWords[] = {{ValueKind::kPath}};

constexpr CommandSpec kProduceCommands[] = {
    {"produce", "Messages", "Send each line of a file or standard input as a message", kProduce,
     "seq 1000 | mqadmin produce -t orders -c test -r 100", ServerRequirement::kNameServer, RunProduce,
     "[FILE]", kProduceWords},
};

}  // namespace

std::span<const CommandSpec> ProduceCommands() { return kProduceCommands; }

}  // namespace orbitmq::tools
