// SPDX-License-Identifier: Apache-2.0
#include "tools/mqadmin/apply/settings_file.h"

#include <algorithm>
#include <cstdlib>
#include <set>
#include <sstream>
#include <utility>
#include <vector>

#include <yaml-cpp/emitterstyle.h>
#include <yaml-cpp/eventhandler.h>
#include <yaml-cpp/yaml.h>

#include "common/base/limits.h"
#include "common/base/strings.h"
#include "common/config/text_file.h"
#include "remoting/access/acl.h"

namespace orbitmq::tools::apply {
namespace {

// YAML::Load ignores what follows the first document, and YAML::LoadAll never returns after a stray comma.
struct DocumentFinder final : YAML::EventHandler {
  void OnDocumentStart(const YAML::Mark& mark) override { line = mark.line + 1; }
  void OnDocumentEnd() override {}
  void OnNull(const YAML::Mark&, YAML::anchor_t) override {}
  void OnAlias(const YAML::Mark&, YAML::anchor_t) override {}
  void OnScalar(const YAML::Mark&, const std::string&, YAML::anchor_t, const std::string&) override {}
  void OnSequenceStart(const YAML::Mark&, const std::string&, YAML::anchor_t,
                       YAML::EmitterStyle::value) override {}
  void OnSequenceEnd() override {}
  void OnMapStart(const YAML::Mark&, const std::string&, YAML::anchor_t, YAML::EmitterStyle::value) override {
  }
  void OnMapEnd() override {}

  int line = 0;
};

struct MapEntry {
  std::string key;
  int line = 0;
  YAML::Node value;
};

class SettingsReader final {
 public:
  SettingsReader(FileSystem& files, const std::string& path) : files_(files), file_{.path = path} {}

  Result<SettingsFile> Read(const std::string& text) && {
    // The parser would take these for parts of a name or a comment, and report something else.
    int line = 0;
    for (const std::string_view content : Split(text, '\n')) {
      ++line;
      if (Trim(content).contains('\r'))
        return file_.ErrorAt(line, "a line ends with CR alone; save the file with LF or CRLF");
      if (content.substr(0, content.find_first_of("#\"'")).contains("\u00a0"))
        return file_.ErrorAt(line, "replace the no-break space with a normal one, or put the text in quotes");
    }
    try {
      std::istringstream stream(text);
      YAML::Parser parser(stream);
      DocumentFinder documents;
      if (parser.HandleNextDocument(documents) && parser.HandleNextDocument(documents))
        return file_.ErrorAt(documents.line, "expected one YAML document, but more text follows its end");
      if (Status read = ReadSections({"the file", 1, YAML::Load(text)}); !read.ok()) return read;
    } catch (const YAML::Exception& error) {
      // The library's message can quote the input.
      return file_.ErrorAt(error.mark.line + 1,
                           StrCat("invalid YAML at column ", error.mark.column + 1,
                                  "; indent with spaces, and put * and other special characters in quotes"));
    }
    return std::move(file_);
  }

 private:
  Result<std::vector<MapEntry>> EntriesOf(const MapEntry& parent) const {
    std::vector<MapEntry> entries;
    if (parent.value.IsNull()) return entries;
    if (!parent.value.IsMap()) {
      return file_.ErrorAt(parent.line, StrCat(Printable(parent.key), " must contain 'name: value' entries",
                                               parent.value.IsSequence() ? ", not a list" : ""));
    }
    std::set<std::string> keys;
    for (const auto& entry : parent.value) {
      const int line = entry.first.Mark().line + 1;
      const std::string& key = entry.first.Scalar();
      if (key.empty()) return file_.ErrorAt(line, "expected a name; put null or ~ in quotes");
      if (!keys.insert(key).second) return file_.ErrorAt(line, StrCat(Printable(key), " appears twice"));
      entries.push_back({key, line, entry.second});
    }
    return entries;
  }

  Status UnknownField(const MapEntry& entry, const std::vector<std::string_view>& known) const {
    const std::string_view nearest = NearestName(entry.key, known);
    std::string hint =
        nearest.empty() ? "expected one of " + Join(known, ", ") : StrCat("did you mean ", nearest, "?");
    if (entry.key == "password") hint = "keep secrets out of the file with passwordFile or passwordEnv";
    // Without a space after the colon, a value becomes a part of its key, and it may be a password.
    const std::string name = entry.key.substr(0, entry.key.find(':'));
    if (name != entry.key) hint = "put a space after the colon";
    return file_.ErrorAt(entry.line, StrCat("unknown field '", Printable(name), "'; ", hint));
  }

  Status ReadSections(const MapEntry& root) {
    const auto sections = EntriesOf(root);
    if (!sections.ok()) return sections.status();
    if (sections->empty()) return file_.ErrorAt(1, "the file has no topics, groups, quotas or users");
    std::vector<std::string> names;
    for (const Kind kind : kKinds) names.push_back(SectionOf(kind));
    for (const MapEntry& section : *sections) {
      const auto name = std::ranges::find(names, section.key);
      if (name == names.end()) return UnknownField(section, {names.begin(), names.end()});
      kind_ = kKinds[name - names.begin()];
      // With --prune, a truncated file would delete everything.
      if (section.value.IsNull())
        return file_.ErrorAt(section.line,
                             StrCat(section.key, " is empty; write {} if there are to be none"));
      const auto objects = EntriesOf(section);
      if (!objects.ok()) return objects.status();
      auto& declared = file_.sections[kind_];
      for (const MapEntry& object : *objects) {
        object_ = &declared[object.key];
        object_->lines[{}] = object.line;
        if (Status read = ReadFields(object, {}, object_->values); !read.ok()) return read;
      }
    }
    return {};
  }

  Status ReadFields(const MapEntry& parent, const Path& parent_path, Values& values) {
    std::vector<std::string_view> known = KeysAfter(kind_, parent_path);
    if (known.empty()) return ReadValue(parent, parent_path, values);
    const bool any_key = known.front() == kAnyKey;
    if (parent_path.empty() && &values == &object_->values) known.emplace_back(kReplicaGroupsKey);
    const auto entries = EntriesOf(parent);
    if (!entries.ok()) return entries.status();
    if (entries->empty() && !any_key && !parent_path.empty())
      return file_.ErrorAt(parent.line, StrCat(Printable(parent.key), " needs one of ", Join(known, ", ")));
    std::set<Path> paths;
    for (const MapEntry& entry : *entries) {
      if (!any_key && !std::ranges::contains(known, entry.key)) return UnknownField(entry, known);
      Path path = parent_path;
      path.push_back(entry.key);
      if (any_key && kind_ == Kind::kUser) {
        const auto resource = net::ResourcePattern::Parse(entry.key);
        if (!resource.ok()) return file_.ErrorAt(entry.line, resource.status().text());
        path.back() = resource->ToString();
      }
      if (!paths.insert(path).second)
        return file_.ErrorAt(entry.line, StrCat(Printable(path.back()), " appears twice"));
      object_->lines.emplace(path, entry.line);
      const Status read =
          path.front() == kReplicaGroupsKey ? ReadReplicaGroups(entry) : ReadFields(entry, path, values);
      if (!read.ok()) return read;
    }
    return {};
  }

  Status ReadReplicaGroups(const MapEntry& parent) {
    Result<std::vector<MapEntry>> entries = std::vector<MapEntry>();
    if (parent.value.IsSequence()) {
      for (const YAML::Node& name : parent.value) entries->push_back({name.Scalar(), parent.line, {}});
    } else {
      entries = EntriesOf(parent);
    }
    if (!entries.ok()) return entries.status();
    if (entries->empty()) return file_.ErrorAt(parent.line, "replicaGroups is empty; omit it to use all");
    for (const MapEntry& entry : *entries) {
      object_->lines.emplace(Path{kReplicaGroupsKey, entry.key}, entry.line);
      if (Status read = ReadFields(entry, {}, object_->replica_groups[entry.key]); !read.ok()) return read;
    }
    return {};
  }

  Status ReadValue(const MapEntry& entry, const Path& path, Values& values) {
    const auto error = [&](std::string_view text) {
      return file_.ErrorAt(entry.line, StrCat(Printable(entry.key), ": ", text));
    };
    std::vector<std::string> items;
    if (entry.value.IsSequence() && IsList(kind_, path)) {
      for (const YAML::Node& item : entry.value) items.push_back(item.Scalar());
    } else {
      items.push_back(entry.value.Scalar());
    }
    // Anything but a scalar has an empty text.
    if (std::ranges::any_of(items, IsBlank))
      return error(IsList(kind_, path) ? "expected a list of values" : "expected a single value");
    if (path.front().starts_with("password")) {
      if (object_->password || &values != &object_->values)
        return error("a user has one passwordFile or passwordEnv, for all replica groups");
      auto password = path.front() == "passwordEnv" ? PasswordOfVariable(items[0]) : PasswordOfFile(items[0]);
      if (!password.ok()) return error(password.status().text());
      // Trimmed like the secret in a credentials file.
      object_->password = std::string(Trim(*password));
      return object_->password->empty() ? error("the password is empty") : Status();
    }
    auto value = ParseValue(kind_, path, Join(items, ","));
    if (!value.ok()) return error(value.status().text());
    values[path] = *std::move(value);
    return {};
  }

  // The errors of these two omit the name, which may be the password itself by mistake.
  static Result<std::string> PasswordOfVariable(const std::string& name) {
    if (const char* value = std::getenv(name.c_str())) return std::string(value);
    return Status(StatusCode::kNotFound, name.starts_with('$') ? "write the variable's name without $"
                                                               : "this environment variable is not set");
  }

  Result<std::string> PasswordOfFile(const std::string& name) const {
    const std::string path = name.starts_with('/') ? name : StrCat(DirectoryOf(file_.path), "/", name);
    if (!files_.Exists(path))
      return Status(StatusCode::kNotFound, "no such file; a relative path starts at this file's directory");
    const auto text = ReadTextFile(files_, path, limits::kConfigFileBytesMax);
    if (!text.ok()) return text.status();
    return text->substr(0, text->find('\n'));
  }

  FileSystem& files_;
  SettingsFile file_;
  Kind kind_ = Kind::kTopic;       // Of the section that is being read.
  Declaration* object_ = nullptr;  // The one that is being read.
};

// Other programs would take a name such as 2024 or "no" for a number or a boolean.
void WriteName(YAML::Emitter& out, const std::string& name) {
  bool ignored = false;
  if (name.find_first_of("0123456789+-.=<") == 0 || YAML::convert<bool>::decode(YAML::Node(name), ignored))
    out << YAML::DoubleQuoted;
  out << name;
}

// Writes the entries of a map: the keys at `depth` of the paths from `at` to `end`.
void WriteValues(YAML::Emitter& out, Kind kind, Values::const_iterator at, Values::const_iterator end,
                 size_t depth) {
  while (at != end) {
    const auto& [path, value] = *at;
    const auto next =
        std::find_if(at, end, [&](const auto& entry) { return entry.first[depth] != path[depth]; });
    WriteName(out, path[depth]);
    if (path.size() > depth + 1) {
      out << YAML::BeginMap;
      WriteValues(out, kind, at, next, depth + 1);
      out << YAML::EndMap;
    } else if (IsList(kind, path)) {
      out << YAML::Flow << ItemsOf(value);
    } else {
      out << value;
    }
    at = next;
  }
}

void WriteDeclaration(YAML::Emitter& out, Kind kind, const Declaration& object) {
  const auto& groups = object.replica_groups;
  if (object.values.empty() && groups.empty()) out << YAML::Flow;
  out << YAML::BeginMap;
  WriteValues(out, kind, object.values.begin(), object.values.end(), 0);
  if (!groups.empty()) {
    const bool names_only = std::ranges::all_of(groups, [](const auto& own) { return own.second.empty(); });
    out << kReplicaGroupsKey << (names_only ? YAML::Flow : YAML::Block)
        << (names_only ? YAML::BeginSeq : YAML::BeginMap);
    for (const auto& [name, values] : groups) {
      WriteName(out, name);
      if (!names_only) WriteDeclaration(out, kind, {.values = values});
    }
    out << (names_only ? YAML::EndSeq : YAML::EndMap);
  }
  out << YAML::EndMap;
}

}  // namespace

Status SettingsFile::ErrorAt(int line, std::string_view text) const {
  return {StatusCode::kFailedPrecondition, StrCat(path, ":", line, ": ", text)};
}

Result<SettingsFile> ReadSettingsFile(FileSystem& files, const std::string& path) {
  constexpr uint64_t kSettingsFileBytesMax = uint64_t{16} << 20;
  const auto text = ReadTextFile(files, path, kSettingsFileBytesMax, "#");
  if (!text.ok()) return Status(StatusCode::kFailedPrecondition, text.status().text());
  return SettingsReader(files, path).Read(*text);
}

std::string SettingsFileText(const SettingsFile& file) {
  YAML::Emitter out;
  out << YAML::BeginMap;
  for (const auto& [kind, objects] : file.sections) {
    out << SectionOf(kind) << (objects.empty() ? YAML::Flow : YAML::Block) << YAML::BeginMap;
    for (const auto& [name, object] : objects) {
      WriteName(out, name);
      WriteDeclaration(out, kind, object);
    }
    out << YAML::EndMap;
  }
  out << YAML::EndMap;
  return StrCat(out.c_str(), "\n");
}

}  // namespace orbitmq::tools::apply
