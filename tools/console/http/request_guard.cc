// SPDX-License-Identifier: Apache-2.0
#include "tools/console/http/request_guard.h"

#include <algorithm>
#include <string_view>

#include "common/base/strings.h"

namespace orbitmq::tools::console {
namespace {

// Scripts and styles come only from the console, and Trusted Types disable innerHTML and similar sinks.
constexpr char kContentSecurityPolicy[] =
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; "
    "base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; "
    "trusted-types 'none'";

// A browser parses a host that ends in a number as an IPv4 address, and never looks it up in the DNS.
bool IsIpAddress(std::string_view host) {
  if (host.starts_with('[')) return host.ends_with(']');
  return !host.empty() && host.find_first_not_of("0123456789.") == host.npos;
}

}  // namespace

Status CheckHost(const WebRequest& request, std::span<const std::string> allowed_hosts) {
  std::string host = AsciiLower(request.Header("host"));
  if (!host.ends_with(']')) host = host.substr(0, host.rfind(':'));
  const auto is_host = [&host](const std::string& allowed) { return EqualsIgnoreCase(allowed, host); };
  if (host == "localhost" || IsIpAddress(host) || std::ranges::any_of(allowed_hosts, is_host)) return {};
  return {StatusCode::kPermissionDenied,
          StrCat("the console does not serve the host name '", Printable(host),
                 "'; use its IP address, or add the name to mqadmin console --allowed-hosts")};
}

Status CheckSameOrigin(const WebRequest& request) {
  const std::string site = request.Header("sec-fetch-site");
  const std::string origin = request.Header("origin");
  const std::string host = request.Header("host");
  // Only older browsers, and pages served without TLS from another machine, lack Sec-Fetch-Site.
  const bool same = !site.empty()
                        ? site == "same-origin" || site == "none"
                        : origin.empty() || origin == "http://" + host || origin == "https://" + host;
  if (!same) return {StatusCode::kPermissionDenied, "the console rejects requests from other web sites"};
  const std::string type = AsciiLower(request.Header("content-type"));
  if (request.method != "GET" && Trim(Split(type, ';').front()) != "application/json")
    return {StatusCode::kInvalidArgument, "this request needs the header Content-Type: application/json"};
  return {};
}

void AddSecurityHeaders(WebResponse& response) {
  response.headers.insert(response.headers.end(), {{"Content-Security-Policy", kContentSecurityPolicy},
                                                   {"Cross-Origin-Resource-Policy", "same-origin"},
                                                   {"Referrer-Policy", "no-referrer"},
                                                   {"X-Content-Type-Options", "nosniff"}});
}

}  // namespace orbitmq::tools::console
