// SPDX-License-Identifier: Apache-2.0
#include "common/config/config.h"

#include <algorithm>
#include <map>
#include <optional>
#include <set>

#include "common/base/check.h"
#include "common/base/strings.h"
#include "common/base/utf8.h"
#include "common/config/text_file.h"

namespace orbitmq {
namespace {

// --- Java .properties.

bool PropertyBlank(char c) { return c == ' ' || c == '\t' || c == '\f'; }

std::string_view DropBlanks(std::string_view text) {
  while (!text.empty() && PropertyBlank(text.front())) text.remove_prefix(1);
  return text;
}

// One logical line. A line that ends in an odd number of backslashes continues on the next one.
struct LogicalLine {
  std::string text;
  size_t number = 0;  // The number of its first line in the file, from 1.
  size_t begin = 0;   // Its position in the text: [begin, end), including line ends.
  size_t end = 0;
};

class LineReader final {
 public:
  explicit LineReader(std::string_view text) : rest_(text), bytes_(text.size()) {}

  // Skips comments and blank lines. Returns false at the end.
  bool Next(LogicalLine& line) {
    line = {};
    while (!done_) {
      const size_t begin = bytes_ - rest_.size();
      std::string_view natural = DropBlanks(TakeNatural());
      if (line.number == 0) {
        if (natural.empty() || natural.front() == '#' || natural.front() == '!') continue;
        line.number = number_;
        line.begin = begin;
      }
      line.end = bytes_ - rest_.size();
      const size_t last = natural.find_last_not_of('\\');
      const size_t slashes = natural.size() - (last == std::string_view::npos ? 0 : last + 1);
      const bool continues = slashes % 2 == 1;
      if (continues) natural.remove_suffix(1);
      line.text.append(natural);
      if (!continues) return true;
    }
    return line.number != 0;
  }

 private:
  std::string_view TakeNatural() {
    ++number_;
    const size_t end = rest_.find_first_of("\r\n");
    const std::string_view natural = rest_.substr(0, end);
    if (end == std::string_view::npos) {
      rest_ = {};
    } else {
      const bool crlf = rest_.substr(end).starts_with("\r\n");
      rest_.remove_prefix(end + (crlf ? 2 : 1));
    }
    done_ = rest_.empty();
    return natural;
  }

  std::string_view rest_;
  const size_t bytes_;
  size_t number_ = 0;
  bool done_ = false;
};

// Reads the four hex digits after \u. After a high surrogate, also reads the escape of the low surrogate.
Result<size_t> TakeUnicodeEscape(std::string_view after_u, std::string& out) {
  const auto unit_at = [](std::string_view digits) -> std::optional<uint32_t> {
    const auto raw = FromHex(digits.substr(0, 4));
    if (!raw || raw->size() != 2) return std::nullopt;
    return static_cast<uint32_t>(static_cast<unsigned char>((*raw)[0]) << 8 |
                                 static_cast<unsigned char>((*raw)[1]));
  };
  const auto first = unit_at(after_u);
  if (!first) return Status(StatusCode::kInvalidArgument, "\\u needs four hex digits");
  if (*first >= 0xD800 && *first < 0xDC00 && after_u.substr(4).starts_with("\\u")) {
    const auto second = unit_at(after_u.substr(6));
    if (second && *second >= 0xDC00 && *second < 0xE000) {
      AppendUtf8(out, 0x10000 + ((*first - 0xD800) << 10) + (*second - 0xDC00));
      return size_t{10};
    }
  }
  AppendUtf8(out, *first);
  return size_t{4};
}

Result<std::string> Unescape(std::string_view text) {
  std::string out;
  while (!text.empty()) {
    if (text.front() != '\\' || text.size() == 1) {
      if (text.front() != '\\') out += text.front();
      text.remove_prefix(1);
      continue;
    }
    const char c = text[1];
    text.remove_prefix(2);
    switch (c) {
      case 't':
        out += '\t';
        break;
      case 'n':
        out += '\n';
        break;
      case 'r':
        out += '\r';
        break;
      case 'f':
        out += '\f';
        break;
      case 'u': {
        const auto used = TakeUnicodeEscape(text, out);
        if (!used) return used.status();
        text.remove_prefix(*used);
        break;
      }
      default:
        out += c;
    }
  }
  return out;
}

// A path as it is typed on Windows would silently lose its separators.
Status CheckEscapesOfPath(std::string_view key, std::string_view written) {
  const std::string name = AsciiLower(key);
  if (!name.ends_with("path") && !name.ends_with("file")) return {};
  for (size_t at = written.find('\\'); at < written.size(); at = written.find('\\', at + 2)) {
    const std::string_view escape = written.substr(at + 1, 5);
    const bool code_point = escape.size() == 5 && escape.front() == 'u' &&
                            escape.find_first_not_of("0123456789abcdefABCDEF", 1) == std::string_view::npos;
    if (code_point || escape.empty() || escape.find_first_of("\\ :=#!") == 0) continue;
    return {StatusCode::kInvalidArgument, "a single backslash is an escape; write the path with / or \\\\"};
  }
  return {};
}

// Returns the end of the key: the first unescaped '=', ':' or whitespace character.
size_t KeyEnd(std::string_view line) {
  for (size_t i = 0; i < line.size(); ++i) {
    if (line[i] == '\\') {
      ++i;
    } else if (line[i] == '=' || line[i] == ':' || PropertyBlank(line[i])) {
      return i;
    }
  }
  return line.size();
}

std::string_view DropSeparator(std::string_view text) {
  text = DropBlanks(text);
  if (!text.empty() && (text.front() == '=' || text.front() == ':')) text = DropBlanks(text.substr(1));
  return text;
}

// Must be called before unescaping, so that an escaped trailing space is kept.
std::string_view DropTrailingBlanks(std::string_view text) {
  while (!text.empty() && PropertyBlank(text.back())) {
    const std::string_view before = text.substr(0, text.size() - 1);
    const size_t last = before.find_last_not_of('\\');
    const size_t slashes = before.size() - (last == std::string_view::npos ? 0 : last + 1);
    if (slashes % 2 == 1) break;
    text = before;
  }
  return text;
}

// --- Applying.

// Returns the parsed value, or an error that describes why the text is invalid.
Result<OptionValue> ParseOption(const OptionSpec& spec, const std::string& text) {
  const auto bad = [&](std::string_view why) {
    const bool has_comment = text.find('#') != std::string::npos;
    return Status(StatusCode::kInvalidArgument, StrCat('"', Printable(text), "\" ", why,
                                                       has_comment ? "; a comment needs its own line" : ""));
  };
  switch (spec.type) {
    case OptionType::kText:
      if (Status literal = CheckLiteralValue(text); !literal.ok() && !spec.secret) return literal;
      return OptionValue(text);
    case OptionType::kBool: {
      const auto value = ParseBool(text);
      return value ? Result<OptionValue>(*value) : bad("is neither true nor false");
    }
    case OptionType::kInt32:
    case OptionType::kInt64:
    case OptionType::kMillis: {
      const bool digits =
          !text.empty() && text.find_first_not_of("0123456789", text[0] == '-') == std::string::npos;
      const auto value = ParseInt<int64_t>(text);
      if (!value && !(digits && text != "-"))
        return bad("is not an integer (expected plain decimal digits without a unit)");
      if (!value || *value < spec.low || *value > spec.high)
        return bad(StrCat("not in range ", spec.low, "..", spec.high));
      return OptionValue(*value);
    }
    case OptionType::kChoice: {
      for (size_t i = 0; i < spec.choices.size(); ++i) {
        if (EqualsIgnoreCase(text, spec.choices[i])) return OptionValue(static_cast<int64_t>(i));
      }
      return bad(StrCat("is not one of ", Join(spec.choices, ", ")));
    }
  }
  return bad("has an unknown type");
}

// Returns the value that Apache uses in place of an entry that ParseOption rejects, and adds a warning.
// Returns nullopt if the entry remains an error.
std::optional<OptionValue> ValueInApache(const OptionSpec& spec, const ConfigEntry& entry,
                                         const OptionValue& current, ApplyMode mode, ConfigReport& report) {
  if (!spec.apache_range) return std::nullopt;
  const std::string subject = StrCat(entry.origin, ": ", entry.key, ": ", Printable(entry.value));
  if (const auto number = ParseInt<int64_t>(entry.value)) {
    const int64_t clamped = std::clamp(*number, spec.apache_range->low, spec.apache_range->high);
    report.warnings.push_back(StrCat(subject, " is not in range ", spec.low, "..", spec.high, "; using ",
                                     clamped, ", as Apache does"));
    return OptionValue(clamped);
  }
  // Tutorials copy 0.98 from Apache's JVM properties of the same names, which are fractions.
  const bool fraction = entry.value.find_first_not_of("0123456789.") == std::string::npos &&
                        std::ranges::count(entry.value, '.') == 1;
  if (!fraction || mode == ApplyMode::kReload) return std::nullopt;
  report.warnings.push_back(StrCat(subject, " is not an integer in range ", spec.low, "..", spec.high,
                                   "; ignored, as Apache does"));
  return current;
}

// An option in one of the bound tables.
struct Target {
  const OptionSpec* spec = nullptr;
  void* object = nullptr;
  WrittenKeys* written = nullptr;
};

Result<OptionValue> ValueOfEntry(const Target& target, const ConfigEntry& entry, ApplyMode mode,
                                 ConfigReport& report) {
  Result<OptionValue> parsed = ParseOption(*target.spec, entry.value);
  if (parsed.ok()) return parsed;
  auto replacement = ValueInApache(*target.spec, entry, target.spec->get(target.object), mode, report);
  return replacement ? Result<OptionValue>(*std::move(replacement)) : parsed;
}

struct KeyIndex {
  std::multimap<std::string_view, Target> targets;
  std::set<std::string_view> ignored;
  std::map<std::string_view, const RejectedKey*> rejected;
  std::vector<std::string_view> names;
};

KeyIndex IndexKeys(std::span<const OptionBinding> bindings) {
  KeyIndex index;
  for (const OptionBinding& binding : bindings) {
    std::set<std::string_view> own;
    for (const OptionSpec& spec : binding.rows->options) {
      ORBITMQ_CHECK(own.insert(spec.name).second, "duplicate name in option table");
      index.targets.emplace(spec.name, Target{&spec, binding.object, binding.written});
      index.names.push_back(spec.name);
    }
    index.ignored.insert(binding.rows->ignored.begin(), binding.rows->ignored.end());
    for (const RejectedKey& key : binding.rows->rejected) index.rejected.emplace(key.key, &key);
  }
  return index;
}

// Ignoring a misspelling of one of these would leave a server less protected than it was meant to be.
bool IsProtectiveKey(std::string_view key) {
  constexpr std::string_view kKeys[] = {"authenticationEnabled", "authorizationEnabled",
                                        "metricsAllowedAddresses", "auditLogFile"};
  return AsciiLower(key).starts_with("tls.") || std::ranges::count(kKeys, key) > 0;
}

// These must match the files in the data directory, which were written while the misspelt key had no effect.
bool DescribesStoredFiles(std::string_view key) {
  constexpr std::string_view kPrefixes[] = {"mappedFileSize", "mapperFileSize", "maxHashSlotNum",
                                            "maxIndexNum",    "storePath",      "timerPrecisionMs"};
  return std::ranges::any_of(kPrefixes, [key](std::string_view prefix) { return key.starts_with(prefix); });
}

// Suggests the option `nearest` for an unknown key, and says so if the spelling is not all that must change.
std::string SpellingHint(const KeyIndex& index, const ConfigEntry& entry, std::string_view nearest) {
  if (nearest.empty()) return {};
  // A misspelling of a key without effect must not be taken for a less similar option that has one.
  std::vector<std::string_view> rivals{nearest};
  rivals.insert(rivals.end(), index.ignored.begin(), index.ignored.end());
  for (const auto& [key, rejected] : index.rejected) rivals.push_back(key);
  if (const std::string_view rival = NearestName(entry.key, rivals); rival != nearest)
    return StrCat("; it resembles ", rival, ", which OrbitMQ does not support");
  if (DescribesStoredFiles(nearest)) {
    return StrCat("; it resembles ", nearest,
                  ", which must match the existing store: delete the line, unless the store is new");
  }
  // The hint omits the value, which may be a secret.
  const OptionSpec& spec = *index.targets.find(nearest)->second.spec;
  if (!ParseOption(spec, entry.value).ok())
    return StrCat("; it resembles ", nearest, ", for which this value is not valid");
  return StrCat("; did you mean ", nearest, "?");
}

void ReportUnknownKey(const KeyIndex& index, const ConfigEntry& entry, ApplyMode mode, ConfigReport& report) {
  const std::string_view nearest = NearestName(entry.key, index.names);
  const bool fatal =
      mode == ApplyMode::kStrictStart || IsProtectiveKey(entry.key) || IsProtectiveKey(nearest);
  std::string text =
      StrCat(entry.origin, ": ", Printable(entry.key), ": unknown key", fatal ? "" : ", ignored");
  text += SpellingHint(index, entry, nearest);
  (fatal ? report.errors : report.warnings).push_back(std::move(text));
  report.warning_reason = Reason::kUnknownConfigKey;
}

// Rejects binary files, which could otherwise parse as a list of garbage keys.
Status CheckIsText(std::string_view text, std::string_view file_name) {
  size_t line = 1;
  for (const char c : text) {
    if (c == '\n') ++line;
    const auto byte = static_cast<unsigned char>(c);
    if ((byte >= 0x20 && byte != 0x7F) || c == '\n' || c == '\r' || c == '\t' || c == '\f') continue;
    return Status(StatusCode::kInvalidArgument,
                  StrCat(file_name, ':', line, ": not a text file: found a byte with value ",
                         static_cast<int>(byte), "; expected lines of key=value"));
  }
  return {};
}

struct PendingSet {
  Target target;
  OptionValue value;
};

}  // namespace

Result<std::vector<ConfigEntry>> ParseProperties(std::string_view text, std::string_view file_name) {
  std::vector<ConfigEntry> entries;
  const auto clean = CleanText(text, file_name, "#!");
  if (!clean.ok()) return clean.status();
  if (Status checked = CheckIsText(*clean, file_name); !checked.ok()) return checked;
  LineReader reader(*clean);
  LogicalLine line;
  while (reader.Next(line)) {
    const std::string origin = StrCat(file_name, ':', line.number);
    if (!IsUtf8(line.text)) {  // Here, a # after a value starts no comment.
      return Status(
          StatusCode::kInvalidArgument,
          StrCat(origin, ": key or value is not valid UTF-8; save the file as UTF-8 or use \\uXXXX"));
    }
    const size_t key_end = KeyEnd(line.text);
    auto key = Unescape(std::string_view(line.text).substr(0, key_end));
    if (!key) return key.status().Annotate(origin);
    const auto written = DropTrailingBlanks(DropSeparator(std::string_view(line.text).substr(key_end)));
    const Status path = CheckEscapesOfPath(*key, written);
    auto value = path.ok() ? Unescape(written) : path;
    if (!value) return value.status().Annotate(StrCat(origin, ": ", Printable(*key)));
    if (key->empty()) {
      return Status(StatusCode::kInvalidArgument,
                    StrCat(origin, ": missing key before the separator; expected key=value"));
    }
    entries.push_back({*std::move(key), *std::move(value), origin});
  }
  return entries;
}

std::string EditProperties(std::string_view text, std::span<const ConfigEntry> settings) {
  if (constexpr std::string_view kMark = "\xEF\xBB\xBF"; text.starts_with(kMark)) {
    return StrCat(kMark, EditProperties(text.substr(kMark.size()), settings));
  }
  std::map<std::string_view, std::string_view> wanted;
  for (const ConfigEntry& setting : settings) wanted.insert_or_assign(setting.key, setting.value);
  std::set<std::string_view> written;
  std::string out;
  size_t copied = 0;
  LineReader reader(text);
  LogicalLine line;
  while (reader.Next(line)) {
    const auto key = Unescape(std::string_view(line.text).substr(0, KeyEnd(line.text)));
    const auto found = key.ok() ? wanted.find(*key) : wanted.end();
    if (found == wanted.end()) continue;
    StrAppend(out, text.substr(copied, line.begin - copied), RenderSetting(found->first, found->second));
    copied = line.end;
    written.insert(found->first);
  }
  out += text.substr(copied);
  if (!out.empty() && out.back() != '\n' && out.back() != '\r') out += '\n';
  for (const auto& [key, value] : wanted) {
    if (!written.contains(key)) out += RenderSetting(key, value);
  }
  return out;
}

Result<ConfigEntry> ParseSetting(std::string_view text, std::string_view origin) {
  const size_t equals = text.find('=');
  const std::string_view key = Trim(text.substr(0, equals));
  if (equals == std::string_view::npos || key.empty()) {
    return Status(StatusCode::kInvalidArgument,
                  StrCat(origin, ": \"", Printable(text), "\": expected key=value"));
  }
  return ConfigEntry{std::string(key), std::string(Trim(text.substr(equals + 1))), std::string(origin)};
}

Status ConfigReport::status() const {
  if (errors.empty()) return Status::Ok();
  return {StatusCode::kInvalidArgument, Join(errors, "\n")};
}

ConfigReport ApplyConfig(std::span<const OptionBinding> bindings, std::span<const ConfigEntry> entries,
                         ApplyMode mode) {
  const KeyIndex index = IndexKeys(bindings);
  ConfigReport report;
  // The last entry for a key wins. An invalid earlier entry is still an error, because it would take effect
  // if the last one were removed.
  std::map<const OptionSpec*, PendingSet> pending;
  std::map<std::string_view, const ConfigEntry*> seen;
  for (const ConfigEntry& entry : entries) {
    const auto [first, last] = index.targets.equal_range(entry.key);
    if (first == last) {
      if (const auto rejected = index.rejected.find(entry.key); rejected != index.rejected.end()) {
        const RejectedKey& key = *rejected->second;
        // As in Java, every value but "true" means false.
        const bool is_false = key.harmless == "false" && !EqualsIgnoreCase(entry.value, "true");
        if (entry.value == key.harmless || is_false) continue;
        report.errors.push_back(StrCat(entry.origin, ": ", entry.key, ": ", Printable(entry.value),
                                       " is not supported: ", key.why, " (or set ", key.key, "=",
                                       key.harmless, ")"));
      } else if (index.ignored.contains(entry.key)) {
        report.notes.push_back(
            StrCat(entry.origin, ": ", entry.key, ": accepted, but has no effect in OrbitMQ"));
      } else {
        ReportUnknownKey(index, entry, mode, report);
      }
      continue;
    }
    const auto [earlier, fresh] = seen.try_emplace(entry.key, &entry);
    if (!fresh) {
      // The command line may override the file, but a key that occurs twice in one file is a mistake.
      const auto file = [](const std::string& origin) { return origin.substr(0, origin.rfind(':')); };
      if (file(earlier->second->origin) == file(entry.origin)) {
        report.warnings.push_back(StrCat(entry.origin, ": ", entry.key, ": already set at ",
                                         earlier->second->origin, "; using this value"));
      }
      earlier->second = &entry;
    }
    for (auto it = first; it != last; ++it) {
      auto value = ValueOfEntry(it->second, entry, mode, report);
      if (value) {
        pending.insert_or_assign(it->second.spec, PendingSet{it->second, *std::move(value)});
      } else {
        report.errors.push_back(StrCat(entry.origin, ": ", entry.key, ": ", value.status().text()));
      }
    }
  }
  for (const OptionBinding& binding : bindings) {
    for (const OptionSpec& spec : binding.rows->options) {
      const auto it = pending.find(&spec);
      if (it == pending.end()) continue;
      // Accepting an unchanged secret in a reload would confirm a guess.
      const bool guess = spec.secret && mode == ApplyMode::kReload;
      if (!guess && spec.get(it->second.target.object) == it->second.value) continue;
      if (mode == ApplyMode::kReload && spec.reload == Reload::kNo) {
        report.errors.push_back(StrCat(seen.at(spec.name)->origin, ": ", spec.name,
                                       ": cannot change while running; restart with the new value"));
      }
      report.changed.emplace_back(spec.name);
    }
  }
  if (!report.errors.empty()) {
    report.changed.clear();
    return report;
  }
  for (auto& [spec, set] : pending) {
    spec->set(set.target.object, std::move(set.value));
    if (set.target.written != nullptr) set.target.written->emplace(spec->name);
  }
  return report;
}

}  // namespace orbitmq
