// SPDX-License-Identifier: Apache-2.0
#include "common/process/flags.h"

#include <algorithm>
#include <cstdio>
#include <string>
#include <vector>

#include <gflags/gflags.h>

#include "common/base/strings.h"
#include "orbitmq/result.h"

namespace orbitmq::process {
namespace {

Status UsageError(std::string text) { return Status(StatusCode::kInvalidArgument, std::move(text)); }

// Returns a flag name as users type it; gflags uses underscores.
std::string Hyphenated(std::string name) {
  std::replace(name.begin(), name.end(), '_', '-');
  return name;
}

// One parsed argument.
struct Setting {
  gflags::CommandLineFlagInfo flag;
  std::optional<std::string> value;  // nullopt = the value is the next argument.
};

// Parses `--name` or `--name=value`.
Result<Setting> ParseFlag(const Program& program, std::string_view argument) {
  std::string_view text = argument.substr(argument.starts_with("--") ? 2 : 1);
  const size_t equals = text.find('=');
  std::string name(text.substr(0, equals));
  std::replace(name.begin(), name.end(), '-', '_');
  for (const FlagAlias& alias : program.aliases) {
    if (alias.name != name) continue;
    if (alias.flag.empty())
      return UsageError(StrCat("'", argument.substr(0, argument.find('=')), "': ", alias.why));
    name = alias.flag;
    break;
  }
  Setting setting;
  if (equals != std::string_view::npos) setting.value = text.substr(equals + 1);
  if (gflags::GetCommandLineFlagInfo(name.c_str(), &setting.flag)) {
    if (setting.flag.type == "bool" && !setting.value) setting.value = "true";
    return setting;
  }
  if (name.starts_with("no") && gflags::GetCommandLineFlagInfo(name.c_str() + 2, &setting.flag) &&
      setting.flag.type == "bool" && !setting.value) {
    setting.value = "false";
    return setting;
  }
  return UsageError(StrCat("unknown flag '", argument.substr(0, argument.find('=')), "'"));
}

Status Set(const Program& program, const Setting& setting) {
  const std::string& name = setting.flag.name;
  std::string value = *setting.value;
  const bool list = std::find(program.repeatable_flags.begin(), program.repeatable_flags.end(), name) !=
                    program.repeatable_flags.end();
  if (list && !setting.flag.is_default) value = StrCat(setting.flag.current_value, ",", value);
  if (!gflags::SetCommandLineOption(name.c_str(), value.c_str()).empty()) return {};
  return UsageError(
      StrCat("--", Hyphenated(name), ": '", *setting.value, "' is not a valid ", setting.flag.type));
}

Status ReadAll(const Program& program, int argc, char** argv) {
  for (int i = 1; i < argc; ++i) {
    const std::string_view argument = argv[i];
    if (argument.size() < 2 || argument[0] != '-' || argument == "--") {
      if (program.positional_args == nullptr) {
        const bool is_setting = argument.find('=') != std::string_view::npos &&
                                std::ranges::count(program.repeatable_flags, "set") > 0;
        return UsageError(
            StrCat("unexpected argument '", argument, "'", is_setting ? "; put --set before an option" : ""));
      }
      program.positional_args->push_back(argument);
      continue;
    }
    auto setting = ParseFlag(program, argument);
    if (!setting.ok()) return setting.status();
    if (!setting->value) {
      if (i + 1 == argc) return UsageError(StrCat("'", argument, "' needs a value"));
      setting->value = argv[++i];
    }
    if (Status set = Set(program, *setting); !set.ok()) return set;
  }
  return {};
}

// Formats a flag for the usage text: one hyphen before a single letter, two before a word.
std::string FlagSyntax(const gflags::CommandLineFlagInfo& flag) {
  const std::string name = Hyphenated(flag.name);
  return StrCat(name.size() == 1 ? "-" : "--", name, flag.type == "bool" ? "" : " VALUE");
}

// Prints the description and the binary's own flags. gflags' built-in help would also list the library's
// flags and the source file name, which users do not need.
void ShowUsage(const Program& program) {
  std::vector<gflags::CommandLineFlagInfo> all;
  gflags::GetAllFlags(&all);
  std::erase_if(all, [&program](const gflags::CommandLineFlagInfo& flag) {
    return flag.filename.find(program.source) == std::string::npos;
  });
  size_t width = 0;
  for (const auto& flag : all) width = std::max(width, FlagSyntax(flag).size());
  std::string text = StrCat(program.name, ": ", program.description, "\n\n");
  for (const auto& flag : all) {
    std::string name = FlagSyntax(flag);
    name.resize(width, ' ');
    StrAppend(text, "  ", name, "  ", flag.description);
    if (flag.type != "bool" && !flag.default_value.empty()) StrAppend(text, " [", flag.default_value, "]");
    text += '\n';
  }
  std::fputs(text.c_str(), stdout);
}

bool IsSet(const char* name) {
  std::string value;
  return gflags::GetCommandLineOption(name, &value) && value == "true";
}

}  // namespace

int ExitCodeOf(const Status& why) {
  return why.code() == StatusCode::kInvalidArgument ? kExitUsage : kExitFailed;
}

std::optional<int> ReadFlags(const Program& program, int argc, char** argv) {
  gflags::SetUsageMessage(program.description);
  gflags::SetVersionString(program.version);
  gflags::SetArgv(argc, const_cast<const char**>(argv));
  if (argc > 1 && std::string_view(argv[1]) == "help") {  // For consistency with `mqadmin help`.
    ShowUsage(program);
    return 0;
  }
  if (const Status read = ReadAll(program, argc, argv); !read.ok()) {
    std::fprintf(stderr, "%s: %s; see %s -h\n", program.name, std::string(read.text()).c_str(), program.name);
    return kExitUsage;
  }
  if (IsSet("h") || IsSet("help")) {
    ShowUsage(program);
    return 0;
  }
  if (IsSet("version")) {
    std::printf("%s %s\n", program.name, program.version);
    return 0;
  }
  gflags::HandleCommandLineHelpFlags();
  return std::nullopt;
}

}  // namespace orbitmq::process
