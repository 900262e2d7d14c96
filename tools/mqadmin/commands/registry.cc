// SPDX-License-Identifier: Apache-2.0
#include "tools/mqadmin/commands/registry.h"

#include <algorithm>

#include "common/base/strings.h"
#include "tools/mqadmin/commands/tables.h"

namespace orbitmq::tools {
namespace {

// How the tools of other message queues name a task. Synonyms are separated by '|'.
struct Phrase {
  std::string_view nouns;
  std::string_view verbs;
  std::string_view command;
};
constexpr std::string_view kTopic = "topic|topics";
constexpr std::string_view kGroup = "group|groups|consumer|consumers|lag";
constexpr std::string_view kUser = "user|users";
constexpr std::string_view kAcl = "acl|acls";
constexpr std::string_view kCluster = "cluster|clusters|broker|brokers";
constexpr std::string_view kMessage = "message|messages|msg";
constexpr std::string_view kCreate = "create|add|new";
constexpr std::string_view kUpdate = "update|alter|edit|set";
constexpr std::string_view kDelete = "delete|remove|rm";
constexpr std::string_view kList = "list|ls";
constexpr std::string_view kShow = "describe|show|info|status|get";
constexpr Phrase kPhrases[] = {
    {kTopic, kCreate, "updateTopic"},
    {kTopic, kUpdate, "updateTopic"},
    {kTopic, kDelete, "deleteTopic"},
    {kTopic, kList, "topicList"},
    {kTopic, kShow, "topicStatus"},
    {kTopic, "purge|trim", "purgeTopic"},
    {kTopic, "produce|send|publish", "produce"},
    {kTopic, "consume|read|tail", "consume"},
    {kGroup, kCreate, "updateSubGroup"},
    {kGroup, kUpdate, "updateSubGroup"},
    {kGroup, kDelete, "deleteSubGroup"},
    {kGroup, kList, "consumerProgress"},
    {kGroup, kShow, "consumerProgress"},
    {kGroup, "lag|offsets", "consumerProgress"},
    {kGroup, "members|clients", "consumerConnection"},
    {kGroup, "seek|reset|rewind", "resetOffsetByTime"},
    {"offset|offsets", "seek|reset", "resetOffsetByTime"},
    {kMessage, "produce|send|publish|pub", "produce"},
    {kMessage, "consume|read|tail|subscribe|sub", "consume"},
    {kMessage, "find|search", "queryMsgByKey"},
    {kUser, kCreate, "createUser"},
    {kUser, kUpdate, "updateUser"},
    {kUser, kDelete, "deleteUser"},
    {kUser, kList, "listUser"},
    {kAcl, kCreate, "grant"},
    {kAcl, kDelete, "deleteAcl"},
    {kAcl, kList, "listAcl"},
    {kCluster, kList, "clusterList"},
    {kCluster, kShow, "clusterList"},
    {kCluster, "health|check", "doctor"},
    {"cluster", "create|init", "initCluster"},
};

// Splits "createTopic", "create-topic" and "create_topic" into lower-case words.
std::vector<std::string> TermsOf(std::string_view word) {
  std::string spaced;
  for (const char c : word) {
    if (c >= 'A' && c <= 'Z') spaced += ' ';
    spaced += c == '-' || c == '_' ? ' ' : c;
  }
  std::vector<std::string> terms;
  for (const std::string_view term : Split(spaced, ' ')) {
    if (!term.empty()) terms.push_back(AsciiLower(term));
  }
  return terms;
}

// Returns null unless `terms` are the noun and the verb of a phrase, in either order.
const CommandSpec* CommandOfPhrase(const std::vector<std::string>& terms) {
  if (terms.size() != 2) return nullptr;
  const auto is_in = [](std::string_view synonyms, std::string_view term) {
    return std::ranges::count(Split(synonyms, '|'), term) > 0;
  };
  for (const Phrase& phrase : kPhrases) {
    if ((is_in(phrase.nouns, terms[0]) && is_in(phrase.verbs, terms[1])) ||
        (is_in(phrase.nouns, terms[1]) && is_in(phrase.verbs, terms[0]))) {
      return FindCommand(phrase.command);
    }
  }
  return nullptr;
}

}  // namespace

const std::vector<const CommandSpec*>& AllCommands() {
  static const std::vector<const CommandSpec*> all = [] {
    std::vector<const CommandSpec*> joined;
    for (const auto& table :
         {TopicCommands(),         TopicChangeCommands(),   GroupCommands(),        GroupChangeCommands(),
          WhyCommands(),           MonitorCommands(),       OffsetCommands(),       ConnectionCommands(),
          BrokerCommands(),        ClusterCommands(),       DoctorCommands(),       HealthCommands(),
          LimitCommands(),         ReplicationCommands(),   SwitchMasterCommands(), ControllerCommands(),
          MessageCommands(),       PrintCommands(),         CompactionCommands(),   TransactionCommands(),
          TimerCommands(),         TraceCommands(),         SendCommands(),         ProduceCommands(),
          ConsumeCommands(),       BenchCommands(),         StatsCommands(),        TopCommands(),
          ExportCommands(),        ExportMetricsCommands(), NamesrvCommands(),      InitSecurityCommands(),
          RotateSecretsCommands(), UserCommands(),          AclCommands(),          ExplainAccessCommands(),
          ImportAclCommands(),     ReconcileCommands(),     RedeliveryCommands(),   DrainCommands(),
          ConsoleCommands(),       InitClusterCommands(),   FormatLevelCommands(),  ArchiveCommands(),
          LiteCommands(),          ApplyCommands(),         MirrorCommands(),       MetaCommands()}) {
      for (const CommandSpec& command : table) joined.push_back(&command);
    }
    // A category can span several tables, but its heading must appear only once.
    std::vector<std::string_view> categories;
    const auto rank = [&categories](const CommandSpec* command) {
      return std::find(categories.begin(), categories.end(), command->category) - categories.begin();
    };
    for (const CommandSpec* command : joined) {
      if (rank(command) == std::ssize(categories)) categories.push_back(command->category);
    }
    std::stable_sort(joined.begin(), joined.end(),
                     [&rank](const CommandSpec* a, const CommandSpec* b) { return rank(a) < rank(b); });
    return joined;
  }();
  return all;
}

const CommandSpec* FindCommand(std::string_view name) {
  for (const CommandSpec* command : AllCommands()) {
    if (EqualsIgnoreCase(command->name, name)) return command;
  }
  return nullptr;
}

const CommandSpec* IntendedCommand(std::span<const std::string> words) {
  std::vector<std::string> terms = TermsOf(words.front());
  // Global options that preceded the command are now between the two words.
  const auto second = std::find_if(words.begin() + 1, words.end(),
                                   [](const std::string& word) { return !word.starts_with("--"); });
  if (terms.size() == 1 && second != words.end()) terms.push_back(AsciiLower(*second));
  if (const CommandSpec* described = CommandOfPhrase(terms)) return described;
  // A noun alone, or with an unknown verb, gets the command that lists such things. A verb alone is about
  // messages.
  if (const std::vector<std::string> first = TermsOf(words.front()); first.size() == 1) {
    if (const CommandSpec* listing = CommandOfPhrase({first.front(), "list"})) return listing;
    if (const CommandSpec* action = CommandOfPhrase({first.front(), "message"})) return action;
  }
  std::vector<std::string_view> names;
  for (const CommandSpec* command : AllCommands()) names.push_back(command->name);
  return FindCommand(NearestName(words.front(), names));
}

}  // namespace orbitmq::tools
