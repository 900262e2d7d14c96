// SPDX-License-Identifier: Apache-2.0
#include "tools/mqstore/findings.h"

#include <utility>

#include "common/base/strings.h"
#include "common/base/terminal_text.h"

namespace orbitmq::tools {

void Findings::Add(std::string_view kind, Finding finding) {
  (finding.severity == Severity::kNote ? notes_ : corruption_) += 1;
  int64_t& kept = kept_.try_emplace(std::string(kind), 0).first->second;
  if (kept == kKeptPerKind) {
    ++omitted_[std::string(kind)];
    return;
  }
  ++kept;
  list_.push_back(std::move(finding));
}

std::string FindingText(const Finding& finding) {
  constexpr const char* kLabels[] = {"note    ", "CORRUPT ", "UNSUPPORTED "};
  std::string text = StrCat(kLabels[static_cast<size_t>(finding.severity)], finding.file);
  if (finding.byte >= 0) StrAppend(text, " byte ", finding.byte);
  StrAppend(text, ": ", finding.what, ".");
  if (!finding.remedy.empty()) StrAppend(text, " Remedy: ", finding.remedy, ".");
  return TerminalSafe(text);
}

Json FindingJson(const Finding& finding) {
  constexpr std::string_view kNames[] = {"note", "corruption", "unsupported"};
  Json::Members members = {{"severity", kNames[static_cast<size_t>(finding.severity)]},
                           {"file", finding.file}};
  if (finding.byte >= 0) members.emplace_back("byte", finding.byte);
  members.emplace_back("what", finding.what);
  members.emplace_back("remedy", finding.remedy);
  return Json::Object(members);
}

}  // namespace orbitmq::tools
