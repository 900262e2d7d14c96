// SPDX-License-Identifier: Apache-2.0
#include "tools/mqadmin/messages/produce_options.h"

#include <string_view>
#include <utility>

#include "client/message/sharding_key.h"
#include "common/base/strings.h"
#include "common/message/lite_topic.h"
#include "common/message/message_properties.h"
#include "tools/mqadmin/print/line_format.h"
#include "tools/mqadmin/print/send_report.h"
#include "tools/mqadmin/text/line_source.h"

namespace orbitmq::tools {
namespace {

constexpr int64_t kRateMax = 1'000'000;

Status AddProperties(std::string_view text, Properties& properties) {
  for (const std::string_view piece : Split(text, ',')) {
    const size_t equals = piece.find('=');
    if (equals == std::string_view::npos) {
      return UsageError(StrCat("--properties: '", Printable(piece), "' is not of the form name=value"));
    }
    const std::string_view name = piece.substr(0, equals);
    const std::string_view value = piece.substr(equals + 1);
    if (name == kLiteTopicProperty) return UsageError("--properties: set the lite topic with -l");
    if (Status valid = CheckUserProperty(name, value); !valid.ok()) return valid;
    if (!properties.emplace(name, value).second) {
      return UsageError(StrCat("--properties: ", Printable(name), " is specified more than once"));
    }
  }
  return {};
}

Status CheckLiteOptions(const Arguments& args) {
  if (!args.Has("liteTopic")) return {};
  for (const char* other : {"by-key", "delay", "deliver-at", "deliver-after"}) {
    if (args.Has(other)) return UsageError(StrCat("--liteTopic cannot be combined with --", other));
  }
  return CheckLiteTopicName(args.Text("liteTopic"));
}

// Reads the options that say where the lines are, and what they contain.
Status ParseInputOptions(const Arguments& args, ProduceOptions& settings) {
  constexpr std::pair<const char*, const char*> kExclusive[] = {
      {"dump", "key"},      {"dump", "key-separator"},      {"dump", "key-field"},
      {"dump", "tags"},     {"dump", "tag-field"},          {"dump", "raw"},
      {"key-field", "key"}, {"key-field", "key-separator"}, {"tag-field", "tags"}};
  for (const auto& [one, other] : kExclusive) {
    if (args.Has(one) && args.Has(other))
      return UsageError(StrCat("--", one, " and --", other, " are mutually exclusive"));
  }
  for (const char* name : {"key-field", "tag-field", "lines"}) {
    if (args.Has(name) && args.Text(name).empty())
      return UsageError(StrCat("--", name, " must not be empty"));
  }
  if (args.words().size() > 1) return UsageError("specify only one file");
  if (!args.words().empty() && args.words().front() != "-") settings.file = args.words().front();
  auto lines = LineRanges::Parse(args.Text("lines", "1-"));
  if (!lines.ok()) return lines.status().Annotate("--lines");
  settings.lines = *std::move(lines);
  settings.fields = {.key = args.Text("key-field"), .tag = args.Text("tag-field")};
  settings.dump = args.Has("dump");
  settings.raw = args.Has("raw");
  return {};
}

// The command line takes precedence over the line.
Result<Message> LoadedMessage(const Message& chosen, std::string_view line) {
  auto message = MessageOfDumpLine(line);
  if (!message.ok()) return message;
  message->topic = chosen.topic;
  for (const auto& [name, value] : chosen.properties) message->properties.insert_or_assign(name, value);
  if (!chosen.lite_topic.empty()) message->lite_topic = chosen.lite_topic;
  message->delay_level = chosen.delay_level;
  message->deliver_at = chosen.deliver_at;
  message->deliver_after = chosen.deliver_after;
  return message;
}

}  // namespace

Result<ProduceOptions> ParseProduceOptions(const Arguments& args) {
  if (Status valid = CheckLiteOptions(args); !valid.ok()) return valid;
  ProduceOptions settings;
  if (Status input = ParseInputOptions(args, settings); !input.ok()) return input;
  settings.message.lite_topic = args.Text("liteTopic");
  settings.message.topic = args.Text("topic");
  settings.message.tag = args.Text("tags");
  const std::string keys = args.Text("key");
  for (const std::string_view key : Split(keys, ' ')) {
    if (!key.empty()) settings.message.keys.emplace_back(key);
  }
  if (args.Has("properties")) {
    if (Status added = AddProperties(args.Text("properties"), settings.message.properties); !added.ok()) {
      return added;
    }
  }
  const int64_t delay = args.Number("delay", 0);
  if (delay < 0 || delay > 18) return UsageError("--delay must be between 0 and 18");
  settings.message.delay_level = static_cast<int32_t>(delay);
  const auto time = ReadDeliveryTime(args);
  if (!time.ok()) return time.status();
  if (delay != 0 && (args.Has("deliver-at") || args.Has("deliver-after"))) {
    return UsageError("--delay cannot be combined with --deliver-at or --deliver-after");
  }
  settings.message.deliver_at = time->at;
  settings.message.deliver_after = time->after;
  auto separator = Unescape(args.Text("key-separator"));
  if (!separator.ok()) return separator.status().Annotate("--key-separator");
  if (args.Has("key-separator") && separator->empty()) {
    return UsageError("--key-separator must not be empty; write a space as \\x20 and a tab as \\t");
  }
  settings.separator = *std::move(separator);
  if (args.Has("key") && !settings.separator.empty()) {
    return UsageError("--key and --key-separator are mutually exclusive");
  }
  settings.by_key = args.Has("by-key");
  const bool has_keys =
      !settings.separator.empty() || !settings.message.keys.empty() || !settings.fields.key.empty();
  if (settings.by_key && !has_keys && !settings.dump) {
    return UsageError("--by-key requires --key-separator, --key, --key-field or --dump");
  }
  settings.rate = args.Number("rate", 0);
  if (args.Has("rate") && (settings.rate < 1 || settings.rate > kRateMax)) {
    return UsageError(StrCat("--rate must be between 1 and ", kRateMax, " messages per second"));
  }
  settings.in_flight = args.Number("in-flight", kProduceInFlightMax);
  if (settings.in_flight < 1 || settings.in_flight > kProduceInFlightMax) {
    return UsageError(StrCat("--in-flight must be between 1 and ", kProduceInFlightMax));
  }
  return settings;
}

Result<Message> MessageOfLine(const ProduceOptions& settings, std::string line) {
  if (settings.dump) return LoadedMessage(settings.message, line);
  Message message = settings.message;
  if (settings.separator.empty()) {
    message.body = std::move(line);
  } else {
    auto keyed = SplitKey(line, settings.separator);
    if (!keyed.ok()) return keyed.status();
    if (keyed->body.empty()) return Status(StatusCode::kFailedPrecondition, "empty body after the key");
    message.keys = {std::move(keyed->key)};
    message.body = std::move(keyed->body);
  }
  if (settings.fields.key.empty() && settings.fields.tag.empty()) return message;
  if (Status applied = ApplyJsonFields(settings.fields, message); !applied.ok()) return applied;
  return message;
}

std::string ShardingKeyOf(const ProduceOptions& settings, const Message& message) {
  if (message.priority || !message.lite_topic.empty()) return {};
  const std::string_view stored = settings.dump ? client::ShardingKeyPropertyOf(message) : "";
  return stored.empty() && settings.by_key && !message.keys.empty() ? message.keys.front()
                                                                    : std::string(stored);
}

}  // namespace orbitmq::tools
