// SPDX-License-Identifier: Apache-2.0
#include "tools/mqadmin/cli/arguments.h"

#include <utility>

#include "common/base/endpoint.h"
#include "common/base/strings.h"
#include "tools/admin/text/durations.h"
#include "tools/admin/text/java_format.h"
#include "tools/mqadmin/cli/contexts.h"
#include "tools/mqadmin/text/tool_time.h"

namespace orbitmq::tools {
namespace {

Status Invalid(std::string text) { return {StatusCode::kInvalidArgument, text}; }

// Returns "-t/--topic".
std::string OptionLabel(const CliOption& option) {
  return option.letters.empty() ? StrCat("--", option.name) : StrCat("-", option.letters, "/--", option.name);
}

Status CheckChoice(const CliOption& option, std::string_view value) {
  for (const std::string_view choice : Split(option.choices, '|')) {
    if (choice == value) return {};
  }
  return Invalid(StrCat("'", Printable(value), "' is not one of ", option.choices));
}

// No server accepts longer names. Rejecting them early also keeps error messages short.
constexpr size_t kNameBytesMax = 255;

Status CheckName(std::string_view value) {
  if (Trim(value).empty()) return Invalid("name must not be empty");
  if (value.size() <= kNameBytesMax) return {};
  return Invalid(StrCat("'", Printable(value, 40), "' is ", value.size(),
                        " bytes long; the limit for names is ", kNameBytesMax));
}

Status CheckValue(const CliOption& option, std::string_view value) {
  switch (option.kind) {
    case ValueKind::kInt:
      if (ParseInt<int32_t>(value)) return {};
      return Invalid(StrCat("'", Printable(value), "' is not a 32-bit integer"));
    case ValueKind::kLong:
      if (ParseInt<int64_t>(value)) return {};
      return Invalid(StrCat("'", Printable(value), "' is not a 64-bit integer"));
    case ValueKind::kBool:
      if (ParseBool(value)) return {};
      return Invalid(StrCat("'", Printable(value), "' is neither true nor false"));
    case ValueKind::kTime:
      return ParseToolTime(value, 0).status();
    case ValueKind::kPerm:
      if (value.size() == 1 && value[0] >= '0' && value[0] <= '7') return {};
      return Invalid(StrCat("'", Printable(value),
                            "' is not a valid permission; use 2 (write), 4 (read), 6 (both) or 0 (none)"));
    case ValueKind::kAddress:
      return ParseEndpoint(value).status();
    case ValueKind::kServers:
    case ValueKind::kNameServers:
      return ParseEndpoints(value).status();
    case ValueKind::kChoice:
      return CheckChoice(option, value);
    case ValueKind::kText:
    case ValueKind::kPath:
    case ValueKind::kFlag:
    case ValueKind::kSeconds:
    case ValueKind::kMillis:
    case ValueKind::kCommand:
      return {};
    case ValueKind::kContext:  // An unset shell variable must not select another cluster.
    case ValueKind::kTopic:
    case ValueKind::kGroup:
    case ValueKind::kCluster:
    case ValueKind::kBroker:
      return CheckName(value);
  }
  return {};
}

// Returns the checked value in the form that commands read: durations as numbers, and addresses with ports.
Result<std::string> CanonicalValue(const CliOption& option, std::string_view given) {
  std::string value =
      option.kind == ValueKind::kNameServers ? WithNameServerPorts(given) : std::string(given);
  if (option.kind == ValueKind::kSeconds || option.kind == ValueKind::kMillis) {
    const DurationUnit unit = option.kind == ValueKind::kSeconds ? kInSeconds : kInMillis;
    const auto count = ParseDurationIn(unit, given);
    if (!count.ok()) return count.status();
    if (!std::in_range<int32_t>(*count))
      return Invalid(StrCat("'", given, "' is out of range; the limit is ", INT32_MAX, " ", unit.plural));
    value = StrCat(*count);
  }
  if (Status valid = CheckValue(option, value); !valid.ok()) return valid;
  return value;
}

// Splits a command line into options and positional arguments.
class Reader final {
 public:
  Reader(const CommandSpec& command, std::span<const std::string> words) : command_(command), words_(words) {
    for (const CliOption& option : command.options) options_.push_back(&option);
    command_option_count_ = options_.size();
    for (const CliOption& option : GlobalOptions()) {
      if (ByName(option.name) == nullptr) options_.push_back(&option);
    }
  }

  // Calls on_option(option, value) for each option and on_positional(word) for each positional argument.
  template <class OnOption, class OnPositional>
  Status Read(OnOption on_option, OnPositional on_positional) {
    while (position_ < words_.size()) {
      const std::string& word = words_[position_++];
      if (word.size() < 2 || word[0] != '-') {
        if (const Status handled = on_positional(word); !handled.ok()) return handled;
        continue;
      }
      const Status read =
          word[1] == '-' ? ReadLong(word.substr(2), word, on_option) : ReadShort(word, on_option);
      if (!read.ok()) return read;
    }
    return {};
  }

  // The number of words consumed so far.
  size_t at() const { return position_; }

 private:
  const CliOption* ByName(std::string_view name) const {
    for (const CliOption* option : options_) {
      if (option->name == name) return option;
    }
    return nullptr;
  }
  const CliOption* ByLetters(std::string_view letters) const {
    for (const CliOption* option : options_) {
      if (!letters.empty() && option->letters == letters) return option;
    }
    return nullptr;
  }
  // Finds an option by its name or a unique prefix. Command options take precedence over global options.
  Result<const CliOption*> ByLong(std::string_view name, std::string_view word) const {
    if (const CliOption* exact = ByName(name)) return exact;
    for (const auto& [first, last] :
         {std::pair{size_t{0}, command_option_count_}, std::pair{command_option_count_, options_.size()}}) {
      std::vector<const CliOption*> matches;
      for (size_t i = first; i < last; ++i) {
        if (!name.empty() && options_[i]->name.starts_with(name)) matches.push_back(options_[i]);
      }
      if (matches.size() == 1) return matches[0];
      if (matches.size() > 1) {
        return Invalid(StrCat("option '", word, "' is ambiguous: it could be --", matches[0]->name, " or --",
                              matches[1]->name));
      }
    }
    return Unknown(name, word);
  }
  Status Unknown(std::string_view name, std::string_view word) const {
    std::vector<std::string_view> names;
    for (const CliOption* option : options_) names.push_back(option->name);
    const std::string_view nearest = NearestName(name, names);
    const std::string suggestion =
        nearest.empty() ? std::string() : StrCat("; did you mean --", nearest, "?");
    if (command_.name.empty()) {
      return Invalid(StrCat("unknown option '", Printable(word), "' before the command", suggestion,
                            " (only global options may precede the command)"));
    }
    return Invalid(StrCat("unknown option '", Printable(word), "'", suggestion, " (see 'mqadmin help ",
                          command_.name, "')"));
  }

  template <class OnOption>
  Status ReadLong(std::string_view text, std::string_view word, OnOption& on_option) {
    const size_t equals = text.find('=');
    const auto option = ByLong(text.substr(0, equals), word);
    if (!option.ok()) return option.status();
    if (equals == std::string_view::npos) return ReadValue(**option, on_option);
    return on_option(**option, text.substr(equals + 1));
  }

  // Reads the forms -t v, -t=v, -topic v, -topic=v, -tv and -al.
  template <class OnOption>
  Status ReadShort(const std::string& word, OnOption& on_option) {
    const std::string_view text = std::string_view(word).substr(1);
    const size_t equals = text.find('=');
    const std::string_view name = text.substr(0, equals);
    const CliOption* exact_match = ByLetters(name);
    if (exact_match == nullptr && name.size() > 1) exact_match = ByName(name);
    if (exact_match != nullptr && equals == std::string_view::npos) return ReadValue(*exact_match, on_option);
    if (exact_match != nullptr) return on_option(*exact_match, text.substr(equals + 1));
    for (size_t i = 0; i < text.size(); ++i) {
      const CliOption* letter_option = ByLetters(text.substr(i, 1));
      if (letter_option == nullptr) return Unknown(name, word);
      const bool flag = letter_option->kind == ValueKind::kFlag;
      const bool last = i + 1 == text.size();
      const Status result = flag   ? on_option(*letter_option, "")
                            : last ? ReadValue(*letter_option, on_option)
                                   : on_option(*letter_option, text.substr(i + 1));
      if (!result.ok() || !flag) return result;
    }
    return {};
  }

  // Reads the next word as the option's value.
  template <class OnOption>
  Status ReadValue(const CliOption& option, OnOption& on_option) {
    if (option.kind == ValueKind::kFlag) return on_option(option, "");
    if (position_ == words_.size() || IsOption(words_[position_])) {
      return Invalid(StrCat("option ", OptionLabel(option), " requires a value: ", option.text));
    }
    return on_option(option, words_[position_++]);
  }
  // Returns true if `word` names a known option. "-1", for example, is a value.
  bool IsOption(std::string_view word) const {
    if (word.size() < 2 || word[0] != '-') return false;
    word.remove_prefix(word[1] == '-' ? 2 : 1);
    word = word.substr(0, word.find('='));
    return ByName(word) != nullptr || ByLetters(word) != nullptr;
  }

  const CommandSpec& command_;
  std::span<const std::string> words_;
  std::vector<const CliOption*> options_;  // Command options first, then global options.
  size_t command_option_count_ = 0;
  size_t position_ = 0;
};

constexpr CommandSpec kNone = {};  // Used for the words that precede the command name.

std::string FormatOption(const CliOption& option, std::string_view value) {
  const bool flag = option.kind == ValueKind::kFlag && value.empty();
  return flag ? StrCat("--", option.name) : StrCat("--", option.name, "=", value);
}

}  // namespace

std::string_view ValueName(ValueKind kind) {
  switch (kind) {
    case ValueKind::kFlag:
      return "";
    case ValueKind::kText:
      return "<text>";
    case ValueKind::kTopic:
      return "<topic>";
    case ValueKind::kGroup:
      return "<group>";
    case ValueKind::kCluster:
      return "<cluster>";
    case ValueKind::kBroker:
      return "<broker>";
    case ValueKind::kAddress:
      return "<host:port>";
    case ValueKind::kServers:
    case ValueKind::kNameServers:
      return "<host:port;..>";
    case ValueKind::kInt:
    case ValueKind::kLong:
      return "<number>";
    case ValueKind::kBool:
      return "<true|false>";
    case ValueKind::kTime:
      return "<time>";
    case ValueKind::kSeconds:
    case ValueKind::kMillis:
      return "<duration>";
    case ValueKind::kPerm:
      return "<0..7>";
    case ValueKind::kPath:
      return "<path>";
    case ValueKind::kChoice:
      return "<choice>";
    case ValueKind::kCommand:
      return "<command>";
    case ValueKind::kContext:
      return "<context>";
  }
  return "";
}

Result<std::vector<std::string>> MoveCommandToFront(std::span<const std::string> words) {
  std::vector<std::string> moved;
  const auto on_option = [&moved](const CliOption& option, std::string_view value) -> Status {
    moved.push_back(FormatOption(option, value));
    return {};
  };
  bool found = false;
  Reader reader(kNone, words);
  const auto on_positional = [&found](const std::string&) -> Status {
    found = true;
    return {StatusCode::kCancelled, "the command"};
  };
  const Status read = reader.Read(on_option, on_positional);
  if (!found) return read.ok() ? Result<std::vector<std::string>>(std::vector<std::string>()) : read;
  const auto command = words.subspan(reader.at() - 1);
  std::vector<std::string> ordered(command.begin(), command.end());
  ordered.insert(ordered.begin() + 1, moved.begin(), moved.end());
  return ordered;
}

PartialCommandLine ParsePartial(std::span<const std::string> words, CommandLookup find_command) {
  PartialCommandLine line;
  const auto on_option = [&line](const CliOption& option, std::string_view value) -> Status {
    line.option = &option;
    if (option.name == "namesrvAddr" || option.name == "context" || option.name == "credentials" ||
        option.name.starts_with("tls")) {
      line.connection_options.push_back(FormatOption(option, value));
    }
    return {};
  };
  const auto on_positional = [&line](const std::string& word) -> Status {
    line.option = nullptr;
    line.words.push_back(word);
    return line.words.size() == 1 ? Status(StatusCode::kCancelled, "the command") : Status();
  };
  // Read stops after an invalid word; calling it again resumes with the next word.
  const auto read = [&](Reader& reader) {
    if (!reader.Read(on_option, on_positional).ok()) line.option = nullptr;
  };
  Reader before(kNone, words);
  while (line.words.empty() && before.at() < words.size()) read(before);
  if (line.words.empty()) return line;
  line.command = find_command(line.words[0]);
  words = words.subspan(before.at());
  Reader after(line.command == nullptr ? kNone : *line.command, words);
  while (after.at() < words.size()) read(after);
  return line;
}

Result<Arguments> Arguments::Parse(const CommandSpec& command, std::span<const std::string> words) {
  Arguments arguments;
  const auto on_option = [&arguments](const CliOption& option, std::string_view value) -> Status {
    if (option.kind == ValueKind::kFlag && !value.empty()) {
      return Invalid(StrCat("option ", OptionLabel(option), " takes no value"));
    }
    const auto checked = CanonicalValue(option, Trim(value));
    if (!checked.ok()) return Invalid(StrCat("option ", OptionLabel(option), ": ", checked.status().text()));
    const auto [at, inserted] = arguments.values_.emplace(option.name, *checked);
    if (!inserted && at->second != *checked)
      return Invalid(StrCat("option ", OptionLabel(option), " is specified more than once"));
    return {};
  };
  const auto on_positional = [&](const std::string& word) -> Status {
    if (command.words.empty()) {
      return Invalid(StrCat("unexpected argument '", Printable(word), "'; a value must follow its option"));
    }
    const size_t at = arguments.words_.size();
    if (at < command.word_values.size() && command.word_values[at].kind == ValueKind::kGroup) {
      if (const Status valid = CheckName(word); !valid.ok()) return valid;
    }
    arguments.words_.push_back(word);
    return {};
  };
  if (const Status read = Reader(command, words).Read(on_option, on_positional); !read.ok()) return read;
  if (arguments.Has("help")) return arguments;
  std::vector<std::string> alternatives;
  size_t given = 0;
  bool exactly_one = true;
  std::string_view cluster_alternative;
  for (const CliOption& option : command.options) {
    if (option.need == Need::kRequired && !arguments.Has(option.name)) {
      if (DefaultsToOnlyCluster(option)) {
        arguments.omitted_cluster_ = option.name;
        continue;
      }
      return Invalid(StrCat("missing required option ", OptionLabel(option), ": ", option.text));
    }
    if (option.need == Need::kOneOf || option.need == Need::kAnyOf) {
      exactly_one = option.need == Need::kOneOf;
      alternatives.push_back(OptionLabel(option));
      given += arguments.Has(option.name) ? 1 : 0;
      if (DefaultsToOnlyCluster(option)) cluster_alternative = option.name;
    }
  }
  if (given == 0 && !cluster_alternative.empty()) {
    arguments.omitted_cluster_ = cluster_alternative;
    return arguments;
  }
  if (alternatives.empty() || given == 1 || (given > 1 && !exactly_one)) return arguments;
  return Invalid(StrCat(exactly_one ? "specify exactly one of " : "specify at least one of ",
                        Join(alternatives, " and ")));
}

std::string Arguments::Text(std::string_view name, std::string_view fallback) const {
  const auto at = values_.find(name);
  return at == values_.end() ? std::string(fallback) : at->second;
}

int64_t Arguments::Number(std::string_view name, int64_t fallback) const {
  const auto at = values_.find(name);
  return at == values_.end() ? fallback : ParseInt<int64_t>(at->second).value_or(fallback);
}

bool Arguments::Bool(std::string_view name, bool fallback) const {
  const auto at = values_.find(name);
  return at == values_.end() ? fallback : ParseBool(at->second).value_or(fallback);
}

int64_t Arguments::Time(std::string_view name, int64_t fallback) const {
  const auto at = values_.find(name);
  if (at == values_.end()) return fallback;
  const auto time = ParseToolTime(at->second, now_ms_);
  return time.ok() ? *time : fallback;
}

}  // namespace orbitmq::tools
