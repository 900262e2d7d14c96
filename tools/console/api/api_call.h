// SPDX-License-Identifier: Apache-2.0
// What the handlers of the JSON API share. web/openapi.yaml describes the API.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/filter/message_filter.h"
#include "tools/admin/client/cluster.h"
#include "tools/console/api/parameters.h"
#include "tools/console/state/workspace.h"
#include "tools/json/json_value.h"

namespace orbitmq::tools::console {

// The members of a successful response.
using ApiResult = Result<Json::Members>;

// Options by their long names. Null omits an option, and an empty name adds a flag.
using CommandOptions = std::vector<std::pair<std::string_view, std::optional<std::string>>>;

// One API request in progress.
// Threads: the thread that runs the handler.
class ApiCall final {
 public:
  // The workspace and the report must outlive the call.
  ApiCall(Workspace& workspace, Report& report, Parameters parameters);

  const Parameters& parameters() const { return parameters_; }
  Cluster& cluster() { return cluster_; }
  AdminConnection& admin() { return cluster_.admin(); }
  Workspace& workspace() { return workspace_; }
  Report& report() { return report_; }
  bool dry_run() const { return cluster_.dry_run(); }

  // A change calls these before it acts. `what` completes the sentence "This will ...".
  void Describe(std::string what) { report_.set_description(std::move(what)); }
  // Appends an mqadmin command that has the same effect.
  void AddCommand(std::string_view name, const CommandOptions& options);
  // For a change that no command line can express. Shows the reason as a shell comment.
  void OmitCommand(std::string_view reason) { command_ = "# " + std::string(reason); }
  std::string description() const { return report_.description(); }
  const std::string& command() const { return command_; }

  // The value of a parameter as that of an option; null if the request lacks it.
  std::optional<std::string> Given(std::string_view name) const;

  // The parameter "cluster", which can be omitted if the NameServers know only one.
  Result<std::string> ClusterName();
  // Parses the parameter "broker". The console connects only to registered brokers, so that a request cannot
  // direct it, or the user's signature, to another host.
  Result<Endpoint> RegisteredBroker();
  // The filter of the parameter "tag" or "sql"; null if there is none.
  Result<FilterRef> Filter() const;

 private:
  Workspace& workspace_;
  Report& report_;
  const Parameters parameters_;
  Workspace::Lease lease_;
  Cluster cluster_;
  std::string command_;
};

struct Route {
  enum class Kind : uint8_t {
    kQuery,
    kChange,  // Also takes dryRun, and its response has a description and a command.
    kJob,     // A change that continues in the background, unless it is a dry run.
    kLocal,   // Uses only the state of the console, and does not block.
  };
  std::string_view method;
  std::string_view path;  // Below /api/v1. A segment in braces is a parameter.
  Kind kind = Kind::kQuery;
  ApiResult (*handle)(ApiCall& call) = nullptr;
  std::vector<Parameter> parameters{};
  // The name of the feature, if Apache's brokers lack it.
  std::string_view extension{};
  bool exclusive = false;  // For a job: no second one with its path may run, even for another user.
};

std::vector<Route> AccessRoutes();
std::vector<Route> AuditRoutes();
std::vector<Route> BrokerRoutes();
std::vector<Route> ClusterRoutes();
std::vector<Route> DeadLetterRoutes();
std::vector<Route> GroupRoutes();
std::vector<Route> MessageRoutes();
std::vector<Route> PendingRoutes();
std::vector<Route> PermissionRoutes();
std::vector<Route> QuotaRoutes();
std::vector<Route> TopicRoutes();

}  // namespace orbitmq::tools::console
