// SPDX-License-Identifier: Apache-2.0
#include "bench/kafka/messages.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cstdlib>
#include <iostream>
#include <random>

namespace orbitmq::bench {
namespace {

constexpr std::string_view kJsonStart = R"({"id":"00000000","events":[)";
constexpr size_t kNumberOffset = kJsonStart.find('0');
constexpr size_t kNumberDigits = 8;
// More than a batch, so that compressing a batch would find no repeated body.
constexpr size_t kPoolBytes = size_t{1} << 20;
constexpr std::chrono::seconds kStallMax{10};

// Events with repeated names and varying values. The last one is truncated.
std::string JsonBody(size_t bytes, std::mt19937& random) {
  constexpr std::array kStates{"created", "paid", "packed", "shipped", "delivered", "returned"};
  std::string body(kJsonStart);
  while (body.size() < bytes) {
    body += R"({"user":)" + std::to_string(random() % 1'000'000);
    body += R"(,"sku":"A-)" + std::to_string(random() % 10'000'000);
    body += R"(","state":")" + std::string(kStates[random() % kStates.size()]);
    body += R"(","cents":)" + std::to_string(random() % 50'000);
    body += R"(,"time":)" + std::to_string(1'800'000'000 + random() % 86'400) + "},";
  }
  body.resize(bytes);
  return body;
}

std::string RandomBody(size_t bytes, std::mt19937& random) {
  std::string body(bytes, '\0');
  for (char& byte : body) byte = static_cast<char>(random());
  return body;
}

}  // namespace

void Exit(std::string_view problem) {
  std::cerr << "error: " << problem << '\n';
  std::_Exit(1);
}

Bodies::Bodies(size_t body_bytes, Content content) {
  if (body_bytes < kNumberOffset + kNumberDigits) Exit("the body is too small for its number");
  std::mt19937 random;
  pool_.resize(std::max<size_t>(2, kPoolBytes / body_bytes));
  for (std::string& body : pool_)
    body = content == Content::kJson ? JsonBody(body_bytes, random) : RandomBody(body_bytes, random);
}

std::string_view Bodies::Numbered(uint32_t number) {
  std::string& body = pool_[number % pool_.size()];
  for (size_t digit = kNumberDigits; digit-- > 0; number /= 16)
    body[kNumberOffset + digit] = "0123456789abcdef"[number % 16];
  return body;
}

uint32_t NumberOf(std::string_view body) {
  uint32_t number = UINT32_MAX;
  std::from_chars(body.data() + kNumberOffset, body.data() + kNumberOffset + kNumberDigits, number, 16);
  return number;
}

void Receipts::Add(std::string_view body) {
  const size_t number = body.size() == body_bytes_ ? NumberOf(body) : seen_.size();
  if (number >= seen_.size()) Exit("received a message that was not sent");
  if (!seen_[number].exchange(true)) --missing_;
}

size_t Receipts::Missing() {
  const size_t missing = missing_;
  const auto now = std::chrono::steady_clock::now();
  if (missing != last_missing_) {
    last_missing_ = missing;
    last_change_ = now;
  } else if (missing > 0 && now - last_change_ > kStallMax) {
    Exit(std::to_string(missing) + " of " + std::to_string(seen_.size()) + " messages did not arrive");
  }
  return missing;
}

}  // namespace orbitmq::bench
