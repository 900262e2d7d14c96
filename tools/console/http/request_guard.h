// SPDX-License-Identifier: Apache-2.0
// Keeps other web sites from using a visitor's browser to reach the console.
#pragma once

#include <span>
#include <string>

#include "tools/console/http/web_server.h"

namespace orbitmq::tools::console {

// Prevents DNS rebinding: the Host header must be an IP address, localhost, or one of `allowed_hosts`.
Status CheckHost(const WebRequest& request, std::span<const std::string> allowed_hosts);

// Prevents cross-site request forgery. A browser must not report another origin, and a request that is not a
// GET must have a content type that no form can send. The console never permits a CORS preflight.
Status CheckSameOrigin(const WebRequest& request);

// Adds the content security policy and related headers.
void AddSecurityHeaders(WebResponse& response);

}  // namespace orbitmq::tools::console
