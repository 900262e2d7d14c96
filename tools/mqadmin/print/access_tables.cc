// SPDX-License-Identifier: Apache-2.0
#include "tools/mqadmin/print/access_tables.h"

#include <span>
#include <utility>

#include "tools/mqadmin/cli/credentials_file.h"

namespace orbitmq::tools {

Result<std::vector<Endpoint>> AccessTargets(Session& session) {
  if (session.args().Has("brokerAddr")) return session.Targets("brokerAddr", "clusterName");
  return AccessBrokers(session.cluster(), session.args().Text("clusterName"));
}

Result<AdminConnection::Options> CopySourceOptions(Session& session) {
  AdminConnection::Options options = session.admin().options();
  if (!session.args().Has("from-credentials")) return options;
  auto credentials = ReadCredentialsFile(session.env().files(), session.args().Text("from-credentials"));
  if (!credentials.ok()) return credentials.status();
  options.credentials = *std::move(credentials);
  return options;
}

void CopyReport::Add(const std::string& name, const Status& outcome) {
  if (outcome.ok()) {
    session_.ReportSuccess(StrCat("copy ", kind_, " of ", name, " from ", session_.args().Text("fromBroker"),
                                  " to ", session_.args().Text("toBroker"), " success."));
    return;
  }
  session_.ReportIncomplete(StrCat(kind_, " ", Printable(name), ": ", outcome.text()));
  failed_.push_back(Printable(name));
  if (first_failure_.ok()) first_failure_ = outcome;
}

Status CopyReport::Finish() const {
  if (failed_.empty()) return {};
  return Status(first_failure_.code(), StrCat("not copied completely: ", Join(failed_, ", ")))
      .WithWireCode(first_failure_.wire_code());
}

Cell ListCell(const std::vector<std::string>& items) {
  return {items.empty() ? "-" : Join(items, ","), Json::ArrayOf(items)};
}

std::vector<std::string> ListOption(const Arguments& args, std::string_view option) {
  const std::string text = args.Text(option);
  std::vector<std::string> items;
  for (const std::string_view item : Split(text, ',')) {
    if (!IsBlank(item)) items.emplace_back(Trim(item));
  }
  return items;
}

Result<std::string> CanonicalChoice(std::string_view option, std::string_view value,
                                    std::initializer_list<std::string_view> choices) {
  for (const std::string_view choice : choices) {
    if (EqualsIgnoreCase(choice, value)) return std::string(choice);
  }
  return UsageError(StrCat("option --", option, ": '", Printable(value), "' is not one of ",
                           Join(std::span(choices.begin(), choices.size()), ", ")));
}

}  // namespace orbitmq::tools
