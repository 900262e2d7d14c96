// SPDX-License-Identifier: Apache-2.0
#include "tools/mqadmin/cli/command_table.h"

namespace orbitmq::tools {
namespace {

constexpr CliOption kGlobal[] = {
    {"h", "help", ValueKind::kFlag, Need::kOptional, "show this help"},
    {"n", "namesrvAddr", ValueKind::kNameServers, Need::kOptional,
     "NameServer addresses, separated by ';' (default: --context, then $NAMESRV_ADDR, then the current "
     "context, then 127.0.0.1:9876); the default port is 9876"},
    {"", "context", ValueKind::kContext, Need::kOptional, "use the NameServers of this context"},
    {"", "json", ValueKind::kFlag, Need::kOptional,
     "print JSON instead of text: one object, or one per line if the command streams its results; message "
     "bodies that are not UTF-8 appear as bodyBase64"},
    {"", "watch", ValueKind::kSeconds, Need::kOptional,
     "repeat the command at this interval, in seconds, until interrupted"},
    {"", "yes", ValueKind::kFlag, Need::kOptional,
     "skip the confirmation prompt for destructive changes (shown only on a terminal)"},
    {"", "dry-run", ValueKind::kFlag, Need::kOptional, "print the planned changes without applying them"},
    {"", "credentials", ValueKind::kPath, Need::kOptional,
     "file with the lines access_key=USER and secret_key=PASSWORD (default: the context's file, then "
     "$ORBITMQ_ACCESS_KEY and $ORBITMQ_SECRET_KEY)"},
    {"", "tls", ValueKind::kFlag, Need::kOptional, "connect over TLS"},
    {"", "tls-ca", ValueKind::kPath, Need::kOptional,
     "PEM file with the trusted CA certificates (default: the system trust store); implies --tls"},
    {"", "tls-cert", ValueKind::kPath, Need::kOptional,
     "PEM file with the client certificate; implies --tls"},
    {"", "tls-key", ValueKind::kPath, Need::kOptional,
     "PEM file with the client's private key; its password is read from $MQADMIN_TLS_KEY_PASSWORD"},
    {"", "tls-insecure", ValueKind::kFlag, Need::kOptional,
     "skip verification of the server's certificate and host name; implies --tls"},
    {"", "allow-plaintext", ValueKind::kFlag, Need::kOptional,
     "send credentials to other machines without TLS; anyone on the network can then use them"},
    {"", "rpc-timeout", ValueKind::kMillis, Need::kOptional,
     "request timeout in milliseconds (default: 5000)"},
    {"", "java-exit", ValueKind::kFlag, Need::kOptional,
     "use the exit codes of Apache's mqadmin: 0 even on failure, 1 on a usage error"},
    {"", "java-defaults", ValueKind::kFlag, Need::kOptional,
     "when updating a topic or group, reset unspecified settings to Apache's defaults instead of keeping "
     "them"},
};

}  // namespace

std::span<const CliOption> GlobalOptions() { return kGlobal; }

}  // namespace orbitmq::tools
