// SPDX-License-Identifier: Apache-2.0
#include "orbitmq/options.h"

#include <string>
#include <utility>

#include "client/config/option_keys.h"
#include "common/base/limits.h"
#include "common/env/real_file_system.h"

namespace orbitmq {
namespace client {

// Converts to any type, so that it can initialize any field of an aggregate.
struct AnyField {
  template <class T>
  operator T() const;  // NOLINT: implicit by design. Used only in unevaluated expressions.
};

namespace {

template <class Options, class... Fields>
constexpr size_t CountFields() {
  if constexpr (requires { Options{Fields{}..., AnyField{}}; }) {
    return CountFields<Options, Fields..., AnyField>();
  } else {
    return sizeof...(Fields);
  }
}

// Runs the rows of a table, and fails to compile if a field of `Options` has no row.
template <class Options, class... Rows>
void AddEveryField(const Options&, Rows... rows) {
  static_assert(sizeof...(Rows) == CountFields<Options>(), "add the new field to its table in this file");
  (rows(), ...);
}

// The rows of the tables below. A nested struct prefixes its keys with its name, except for `client`.
#define ORBITMQ_KEY(field) [&] { keys.Add(prefix + #field, options.field); }
#define ORBITMQ_CODE_ONLY(field) [&] { (void)options.field, keys.AddCodeOnly(prefix + #field); }
#define ORBITMQ_NESTED(field) [&] { AddOptionKeys(keys, prefix + #field ".", options.field); }
#define ORBITMQ_CLIENT_KEYS [&] { AddOptionKeys(keys, prefix, options.client); }

void AddOptionKeys(OptionKeys& keys, const std::string& prefix, ClientTlsOptions& options) {
  AddEveryField(options, ORBITMQ_KEY(enabled), ORBITMQ_KEY(trusted_ca_path), ORBITMQ_KEY(certificate_path),
                ORBITMQ_KEY(private_key_path), ORBITMQ_KEY(private_key_password), ORBITMQ_KEY(verify_peer));
}

void AddOptionKeys(OptionKeys& keys, const std::string& prefix, ClientCredentials& options) {
  AddEveryField(options, ORBITMQ_KEY(access_key), ORBITMQ_KEY(secret_key), ORBITMQ_KEY(security_token));
}

void AddOptionKeys(OptionKeys& keys, const std::string& prefix, TraceOptions& options) {
  AddEveryField(options, ORBITMQ_KEY(enabled), ORBITMQ_KEY(topic), ORBITMQ_KEY(w3c_context));
}

void AddOptionKeys(OptionKeys& keys, const std::string& prefix, ClientOptions& options) {
  AddEveryField(options, ORBITMQ_KEY(namesrv_addr), ORBITMQ_KEY(name_space), ORBITMQ_KEY(client_ip),
                ORBITMQ_KEY(instance_name), ORBITMQ_KEY(unit_name), ORBITMQ_KEY(request_timeout),
                ORBITMQ_KEY(route_poll_interval), ORBITMQ_KEY(heartbeat_interval),
                ORBITMQ_KEY(offset_persist_interval), ORBITMQ_NESTED(tls), ORBITMQ_NESTED(credentials),
                ORBITMQ_CODE_ONLY(credentials_provider), ORBITMQ_KEY(sign_route_queries),
                ORBITMQ_KEY(allow_plaintext_credentials), ORBITMQ_KEY(memory_bytes_max),
                ORBITMQ_CODE_ONLY(callback_executor), ORBITMQ_CODE_ONLY(on_event), ORBITMQ_CODE_ONLY(log),
                ORBITMQ_KEY(log_level), ORBITMQ_KEY(log_to_stderr), ORBITMQ_CODE_ONLY(send_hooks),
                ORBITMQ_CODE_ONLY(consume_hooks), ORBITMQ_NESTED(trace), ORBITMQ_CODE_ONLY(metrics),
                ORBITMQ_KEY(metrics_interval));
}

void AddOptionKeys(OptionKeys& keys, const std::string& prefix, ProducerOptions& options) {
  AddEveryField(options, ORBITMQ_CLIENT_KEYS, ORBITMQ_KEY(group), ORBITMQ_KEY(send_timeout),
                ORBITMQ_KEY(attempt_timeout_max), ORBITMQ_KEY(retries), ORBITMQ_KEY(retry_when_not_stored_ok),
                ORBITMQ_KEY(message_bytes_max), ORBITMQ_KEY(compress_bytes_min), ORBITMQ_KEY(compression),
                ORBITMQ_KEY(compression_level), ORBITMQ_KEY(default_topic_queue_count),
                ORBITMQ_KEY(latency_fault_avoidance), ORBITMQ_KEY(async_count_max),
                ORBITMQ_KEY(shutdown_drain), ORBITMQ_KEY(when_full), ORBITMQ_KEY(batch_linger),
                ORBITMQ_KEY(batch_bytes_max), ORBITMQ_KEY(ordered), ORBITMQ_KEY(batching),
                ORBITMQ_KEY(async_timeout));
}

void AddOptionKeys(OptionKeys& keys, const std::string& prefix, PushConsumerOptions& options) {
  AddEveryField(
      options, ORBITMQ_CLIENT_KEYS, ORBITMQ_KEY(group), ORBITMQ_KEY(subscriptions), ORBITMQ_KEY(model),
      ORBITMQ_KEY(offset_file), ORBITMQ_KEY(ordered), ORBITMQ_KEY(ordered_pause), ORBITMQ_KEY(consume_from),
      ORBITMQ_KEY(consume_timestamp), ORBITMQ_KEY(untrimmed_queues_from_first), ORBITMQ_KEY(allocation),
      ORBITMQ_KEY(consume_threads), ORBITMQ_CODE_ONLY(listener_executor), ORBITMQ_KEY(consume_batch_size),
      ORBITMQ_KEY(pull_batch_size), ORBITMQ_KEY(queue_messages_max), ORBITMQ_KEY(queue_span_max),
      ORBITMQ_KEY(reconsume_times_max), ORBITMQ_KEY(consume_timeout), ORBITMQ_KEY(allow_pop),
      ORBITMQ_KEY(pop_invisible_time), ORBITMQ_KEY(rebalance_interval), ORBITMQ_KEY(shutdown_drain),
      ORBITMQ_KEY(batch_linger));
}

void AddOptionKeys(OptionKeys& keys, const std::string& prefix, PullConsumerOptions& options) {
  AddEveryField(options, ORBITMQ_CLIENT_KEYS, ORBITMQ_KEY(group), ORBITMQ_KEY(subscriptions),
                ORBITMQ_KEY(auto_commit), ORBITMQ_KEY(model), ORBITMQ_KEY(offset_file),
                ORBITMQ_KEY(consume_from), ORBITMQ_KEY(consume_timestamp),
                ORBITMQ_KEY(untrimmed_queues_from_first), ORBITMQ_KEY(allocation),
                ORBITMQ_KEY(rebalance_interval), ORBITMQ_KEY(pull_batch_size),
                ORBITMQ_KEY(queue_messages_max), ORBITMQ_KEY(queue_span_max), ORBITMQ_KEY(batch_linger));
}

void AddOptionKeys(OptionKeys& keys, const std::string& prefix, SimpleConsumerOptions& options) {
  AddEveryField(options, ORBITMQ_CLIENT_KEYS, ORBITMQ_KEY(group), ORBITMQ_KEY(subscriptions),
                ORBITMQ_KEY(consume_from), ORBITMQ_KEY(fifo), ORBITMQ_KEY(prefetch),
                ORBITMQ_KEY(shutdown_drain), ORBITMQ_KEY(lite));
}

void AddOptionKeys(OptionKeys& keys, const std::string& prefix, AdminClientOptions& options) {
  AddEveryField(options, ORBITMQ_CLIENT_KEYS, ORBITMQ_KEY(cluster), ORBITMQ_KEY(excluded_brokers),
                ORBITMQ_KEY(route_timeout));
}

#undef ORBITMQ_KEY
#undef ORBITMQ_CODE_ONLY
#undef ORBITMQ_NESTED
#undef ORBITMQ_CLIENT_KEYS

template <class Options>
Status ApplyOptionText(std::string_view text, Options& options, std::string_view source = "options") {
  const auto entries = ParseProperties(text, source);
  if (!entries.ok()) return entries.status();
  Options changed = options;
  OptionKeys keys;
  AddOptionKeys(keys, "", changed);
  const Status applied = keys.Apply(*entries);
  if (applied.ok()) options = std::move(changed);
  return applied;
}

template <class Options>
Status ApplyOptionFile(const std::string& path, Options& options) {
  const auto text = ReadWholeFile(*NewRealFileSystem(), path, limits::kConfigFileBytesMax);
  return text.ok() ? ApplyOptionText(*text, options, path) : text.status();
}

}  // namespace
}  // namespace client

Status ApplyOptions(std::string_view text, ClientOptions& options) {
  return client::ApplyOptionText(text, options);
}

Status ApplyOptions(std::string_view text, ProducerOptions& options) {
  return client::ApplyOptionText(text, options);
}

Status ApplyOptions(std::string_view text, PushConsumerOptions& options) {
  return client::ApplyOptionText(text, options);
}

Status ApplyOptions(std::string_view text, PullConsumerOptions& options) {
  return client::ApplyOptionText(text, options);
}

Status ApplyOptions(std::string_view text, SimpleConsumerOptions& options) {
  return client::ApplyOptionText(text, options);
}

Status ApplyOptions(std::string_view text, AdminClientOptions& options) {
  return client::ApplyOptionText(text, options);
}

Status ApplyOptionsFile(const std::string& path, ClientOptions& options) {
  return client::ApplyOptionFile(path, options);
}

Status ApplyOptionsFile(const std::string& path, ProducerOptions& options) {
  return client::ApplyOptionFile(path, options);
}

Status ApplyOptionsFile(const std::string& path, PushConsumerOptions& options) {
  return client::ApplyOptionFile(path, options);
}

Status ApplyOptionsFile(const std::string& path, PullConsumerOptions& options) {
  return client::ApplyOptionFile(path, options);
}

Status ApplyOptionsFile(const std::string& path, SimpleConsumerOptions& options) {
  return client::ApplyOptionFile(path, options);
}

Status ApplyOptionsFile(const std::string& path, AdminClientOptions& options) {
  return client::ApplyOptionFile(path, options);
}

}  // namespace orbitmq
