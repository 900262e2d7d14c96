// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "orbitmq/result.h"
#include "remoting/protocol/bodies/body_codec.h"
#include "remoting/protocol/bodies/topics/topic_config.h"
#include "remoting/protocol/field_table.h"
#include "remoting/protocol/headers/namesrv.h"

namespace orbitmq::proto {

// An OrbitMQ field of REGISTER_BROKER, which Apache's NameServers ignore: the broker's externalAddress, as
// "host:port". Absent if the broker has none.
inline constexpr std::string_view kExternalAddressKey = "orbitmqExternalAddr";

// The body of REGISTER_BROKER (103).
struct RegisterBrokerBody {
  std::vector<std::string> filter_server_list{};
  TopicConfigAndMappingSerializeWrapper topic_config_serialize_wrapper{};
  ORBITMQ_FIELDS(RegisterBrokerBody, ORBITMQ_OPTIONAL(filter_server_list),
                 ORBITMQ_OPTIONAL(topic_config_serialize_wrapper))
};

// Frame versions at which the body format changes (docs/internals/wire-format/frames.md "Version").
inline constexpr int32_t kVersionRegisterBrokerBody = 37;  // V3_0_11. Older brokers send only the wrapper.
inline constexpr int32_t kVersionRegisterBrokerMapping = 413;  // V5_0_0. The compressed form has mappings.
inline constexpr int32_t kVersionStandardJson = 401;           // V4_9_4. Routes are in standard JSON.

// Encodes the compressed form: a zlib stream of length-prefixed pieces. This form omits `order` and
// `topic_sys_flag`. `version` is the version in the frame header.
Result<std::string> EncodeCompressedRegistration(const RegisterBrokerBody& body, int32_t version);

// Decodes a registration body. The header and the frame version select the format, but a compressed body is
// recognised even if the header marks it as uncompressed (a bug in Apache 5.5.0). An empty body is an empty
// registration. Fails with kCorrupt if header.body_crc32 is non-zero and does not match the body ("crc32 not
// match") or if the body cannot be decoded, and with kResourceExhausted if the inflated body exceeds the
// limit in limits.h.
Result<RegisterBrokerBody> DecodeRegistration(std::string_view body,
                                              const RegisterBrokerRequestHeader& header, int32_t version);

}  // namespace orbitmq::proto
