// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <string_view>

// OrbitMQ's extensions to the sends of `mqadmin mirror`. Apache's brokers ignore them.
// Format: docs/internals/mirror.md "Sends"
namespace orbitmq::proto::mirror_send {

// Followed by a mirror's name, this names its state topic, its producer group and its group at the source.
inline constexpr std::string_view kNamePrefix = "orbitmq-mirror-";
inline constexpr int32_t kStateQueue = 0;
inline constexpr int32_t kFenceQueue = 1;

// Marks the send as a copy. The broker rejects it if the fence queue has grown beyond this length.
inline constexpr std::string_view kFenceField = "orbitmqFence";
// For a mixed batch: each message's birth time in epoch milliseconds, comma-separated.
inline constexpr std::string_view kBornTimesField = "orbitmqBornTimes";

}  // namespace orbitmq::proto::mirror_send
