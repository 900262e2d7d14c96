// SPDX-License-Identifier: Apache-2.0
#include "tools/mqadmin/commands/help.h"

#include "common/base/strings.h"
#include "tools/admin/text/java_format.h"
#include "tools/mqadmin/cli/arguments.h"
#include "tools/mqadmin/commands/registry.h"
#include "tools/mqadmin/text/output.h"

namespace orbitmq::tools {
namespace {

constexpr size_t kColumnsMax = 100;

struct EverydayCommand {
  std::string_view heading;  // Empty after the first of a section.
  std::string_view example;
  std::string_view purpose;
};
constexpr EverydayCommand kEverydayCommands[] = {
    {"Topics", "topicList", "List the topics"},
    {"", "updateTopic -t orders", "Create or change a topic"},
    {"", "updateTopic -t orders -a +reserve.time=7d", "Keep its messages for a week"},
    {"", "topicStatus -t orders", "Show its queues"},
    {"", "deleteTopic -t orders", "Delete it"},
    {"Messages", "produce -t orders", "Send each line of input"},
    {"", "consume -t orders -s -10m", "Print recent and new messages"},
    {"", "queryMsgByKey -t orders -k order-42", "Find messages by key"},
    {"Consumer groups", "consumerProgress", "List groups and their lag"},
    {"", "consumerConnection -g billing", "Show a group's members"},
    {"", "why billing", "Explain why it lags"},
    {"", "resetOffsetByTime -g billing -t orders -s -1h", "Replay messages"},
    {"", "deadLetters -g billing", "List its failed messages"},
    {"Cluster", "clusterList", "List the brokers"},
    {"", "top", "Watch traffic and lag"},
    {"", "doctor", "Check for problems"},
    {"", "context set prod 'mq1;mq2;mq3'", "Save a cluster's address"},
};

// Returns "-t,--topic <topic>", like commons-cli.
std::string OptionHead(const CliOption& option) {
  const std::string_view value = ValueName(option.kind);
  return StrCat(option.letters.empty() ? std::string("   ") : StrCat("-", option.letters, ","), "--",
                option.name, value.empty() ? "" : " ", value);
}

bool IsRequired(const CliOption& option) {
  return option.need == Need::kRequired && !DefaultsToOnlyCluster(option);
}

std::string ShortName(const CliOption& option) {
  return option.letters.empty() ? StrCat("--", option.name) : StrCat("-", option.letters);
}

std::string DescriptionOf(const CliOption& option) {
  return StrCat(option.text, DefaultsToOnlyCluster(option) ? " (default: the only cluster)" : "");
}

// `all` are the options of the same command.
std::string OptionNote(const CliOption& option, std::span<const CliOption> all) {
  std::string note = DescriptionOf(option);
  if (!option.choices.empty()) StrAppend(note, "; values: ", option.choices);
  if (DefaultsToOnlyCluster(option)) return note;
  if (IsRequired(option)) return note + "; required";
  for (const CliOption& other : all) {
    if (option.need == Need::kOptional || other.need != option.need || &other == &option) continue;
    const std::string_view rule = !DefaultsToOnlyCluster(other) ? "; required unless you give "
                                  : option.need == Need::kOneOf ? "; replaces "
                                                                : "; takes precedence over ";
    StrAppend(note, rule, ShortName(other));
  }
  return note;
}

// Returns one word of the usage line: "-t <topic>", in brackets if it is optional.
std::string UsageWord(const CliOption& option) {
  const std::string_view value = ValueName(option.kind);
  std::string word = ShortName(option);
  if (!value.empty()) StrAppend(word, " ", value);
  return IsRequired(option) ? word : "[" + word + "]";
}

std::string Wrapped(std::string_view words, size_t indent) {
  std::string out;
  size_t column = indent;
  for (const std::string_view word : Split(words, '\n')) {
    if (column + word.size() + 1 > kColumnsMax && column > indent) {
      out += "\n" + std::string(indent, ' ');
      column = indent;
    }
    StrAppend(out, column == indent ? "" : " ", word);
    column += word.size() + 1;
  }
  return out;
}

std::string OptionTable(std::span<const CliOption> options) {
  std::string out;
  for (const CliOption& option : options) {
    const std::string arguments[] = {OptionHead(option), OptionNote(option, options)};
    out += JavaFormat("  %-36s  %s%n", arguments);
  }
  return out;
}

// Returns the usage line. Continuation lines are indented by `indent`.
std::string Synopsis(const CommandSpec& command, size_t indent) {
  std::string words = StrCat("mqadmin ", command.name);
  if (!command.words.empty()) StrAppend(words, "\n", command.words);
  for (const CliOption& option : command.options) StrAppend(words, "\n", UsageWord(option));
  return Wrapped(words + "\n[global options]", indent);
}

// Escapes text for roff: protects control characters at the start of a line, hyphens and backslashes.
std::string Roff(std::string_view text) {
  std::string out;
  for (const char c : text) {
    if (c == '\\') {
      out += "\\e";
    } else if (c == '-') {
      out += "\\-";
    } else if ((c == '.' || c == '\'') && (out.empty() || out.back() == '\n')) {
      StrAppend(out, "\\&", c);
    } else {
      out += c;
    }
  }
  return out;
}

std::string RoffOptions(std::span<const CliOption> options) {
  std::string out;
  for (const CliOption& option : options) {
    StrAppend(out, ".TP\n.B ", Roff(Trim(OptionHead(option))), "\n", Roff(OptionNote(option, options)),
              ".\n");
  }
  return out;
}

// Disables justification, which leaves wide gaps around long words such as address lists.
constexpr char kNoAdjusting[] = ".ad l\n";

constexpr char kExitCodes[] =
    R"(exit codes: 0 success, 1 failure, 2 usage error, 3 server unreachable, 4 permission denied,
5 negative result (explainAccess: denied; canStop, drainBroker: not safe to stop)
)";

std::string_view NeedName(Need need) {
  switch (need) {
    case Need::kOptional:
      return "optional";
    case Need::kRequired:
      return "required";
    case Need::kOneOf:
      return "oneOf";
    case Need::kAnyOf:
      return "anyOf";
  }
  return "";
}

Json OptionJson(const CliOption& option) {
  const bool defaulted = option.need == Need::kRequired && DefaultsToOnlyCluster(option);
  return Json::Object({{"name", option.name},
                       {"shortName", option.letters},
                       {"value", ValueName(option.kind)},
                       {"requirement", NeedName(defaulted ? Need::kOptional : option.need)},
                       {"choices", option.choices},
                       {"description", DescriptionOf(option)}});
}

Json::Members CommandMembers(const CommandSpec& command) {
  return {{"name", command.name}, {"category", command.category}, {"description", command.description}};
}

}  // namespace

Json HelpListJson() {
  const auto command_json = [](const CommandSpec* command) { return Json::Object(CommandMembers(*command)); };
  return Json::Object({{"commands", Json::ArrayOf(AllCommands(), command_json)}});
}

Json HelpPageJson(const CommandSpec& command) {
  Json::Members members = CommandMembers(command);
  members.insert(members.end(), {{"arguments", command.words},
                                 {"example", command.example},
                                 {"options", Json::ArrayOf(command.options, OptionJson)},
                                 {"globalOptions", Json::ArrayOf(GlobalOptions(), OptionJson)}});
  return Json::Object(members);
}

std::string EverydayHelp() {
  std::string out = "usage: mqadmin COMMAND [OPTIONS]\n";
  for (const EverydayCommand& entry : kEverydayCommands) {
    if (!entry.heading.empty()) StrAppend(out, "\n", entry.heading, ":\n");
    const std::string arguments[] = {std::string(entry.example), std::string(entry.purpose)};
    out += JavaFormat("  %-46s  %s%n", arguments);
  }
  return StrCat(out, "\nWithout -n, $NAMESRV_ADDR or a context, the NameServer is 127.0.0.1:9876.\n",
                "'mqadmin help COMMAND' describes a command; 'mqadmin help all' lists all ",
                AllCommands().size(), ".\n");
}

std::string SimplestExample(const CommandSpec& command) {
  for (const EverydayCommand& entry : kEverydayCommands) {
    if (entry.example.substr(0, entry.example.find(' ')) == command.name)
      return StrCat("mqadmin ", entry.example);
  }
  return std::string(command.example);
}

std::string HelpList() {
  std::string out = "The most commonly used mqadmin commands are:\n";
  std::string_view category;
  for (const CommandSpec* command : AllCommands()) {
    if (command->category != category) {
      category = command->category;
      StrAppend(out, "\n", category, ":\n");
    }
    const std::string arguments[] = {std::string(command->name), std::string(command->description)};
    out += JavaFormat("   %-35s %s%n", arguments);
  }
  return StrCat(out, "\nSee 'mqadmin help <command>' for more information on a specific command.\n",
                "Run 'mqadmin --version' to print the version.\n", kExitCodes);
}

std::string HelpPage(const CommandSpec& command) {
  std::string out = StrCat("usage: ", Synopsis(command, 7), "\n\n", command.description, "\n");
  if (!command.options.empty()) StrAppend(out, "\noptions:\n", OptionTable(command.options));
  StrAppend(out, "\nexample:\n  ", command.example, "\n");
  return StrCat(out, "\nglobal options:\n", OptionTable(GlobalOptions()), "\n", kExitCodes);
}

std::string ManPage(const CommandSpec& command, std::string_view version) {
  std::string out = StrCat(".TH MQADMIN\\-", command.name, " 1 \"\" \"OrbitMQ ", version, "\"\n");
  StrAppend(out, kNoAdjusting, ".SH NAME\nmqadmin\\-", command.name, " \\- ", Roff(command.description),
            "\n");
  StrAppend(out, ".SH SYNOPSIS\n.nf\n", Roff(Synopsis(command, 8)), "\n.fi\n");
  if (!command.options.empty()) StrAppend(out, ".SH OPTIONS\n", RoffOptions(command.options));
  StrAppend(out, ".SH GLOBAL OPTIONS\n", RoffOptions(GlobalOptions()));
  StrAppend(out, ".SH EXAMPLE\n.nf\n", Roff(command.example), "\n.fi\n");
  return StrCat(out, ".SH EXIT STATUS\n", Roff(kExitCodes), ".SH SEE ALSO\n.BR mqadmin (1)\n");
}

std::string ManPage(std::string_view version) {
  std::string out = StrCat(".TH MQADMIN 1 \"\" \"OrbitMQ ", version, "\"\n", kNoAdjusting);
  out += ".SH NAME\nmqadmin \\- administer NameServers, brokers, topics, groups and messages\n";
  out +=
      ".SH SYNOPSIS\n.B mqadmin\n.I command\n[options]\n.br\n.B mqadmin help\n[command | all]\n.br\n"
      ".B mqadmin \\-\\-version\n.SH DESCRIPTION\n";
  out +=
      "Command names, options and output columns match those of mqadmin in Apache RocketMQ 5.5.0.\n"
      "NameServer addresses are taken from the first of these that is set: \\-n, \\-\\-context, "
      "$NAMESRV_ADDR, the current context (see the context command). The default is 127.0.0.1:9876.\n";
  StrAppend(out, ".SH GLOBAL OPTIONS\n", RoffOptions(GlobalOptions()));
  std::string_view category;
  for (const CommandSpec* command : AllCommands()) {
    if (command->category != category) {
      category = command->category;
      StrAppend(out, ".SH COMMANDS: ", category, "\n");
    }
    StrAppend(out, ".SS ", command->name, "\n", Roff(command->description), "\n");
    if (!command->words.empty()) {
      StrAppend(out, ".PP\n.B mqadmin ", command->name, "\n", Roff(command->words), "\n");
    }
    out += RoffOptions(command->options);
    StrAppend(out, ".PP\n.nf\n", Roff(command->example), "\n.fi\n");
  }
  return StrCat(out, ".SH EXIT STATUS\n", Roff(kExitCodes),
                ".SH ENVIRONMENT\nNAMESRV_ADDR, NO_COLOR, XDG_CONFIG_HOME (contexts are stored in "
                "$XDG_CONFIG_HOME/orbitmq/contexts), MQADMIN_TLS and MQADMIN_TLS_INSECURE (true or false), "
                "MQADMIN_TLS_CA, MQADMIN_TLS_CERT, MQADMIN_TLS_KEY (paths), MQADMIN_TLS_KEY_PASSWORD\n");
}

}  // namespace orbitmq::tools
