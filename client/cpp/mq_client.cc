// SPDX-License-Identifier: Apache-2.0
#include <cstdlib>

#include "client/cpp/bridge.h"
#include "orbitmq/version.h"
#include "rocketmq/MQClient.h"

namespace rocketmq {

const std::string SessionCredentials::AccessKey = "AccessKey";
const std::string SessionCredentials::SecretKey = "SecretKey";
const std::string SessionCredentials::Signature = "Signature";
const std::string SessionCredentials::SignatureMethod = "SignatureMethod";
const std::string SessionCredentials::ONSChannelKey = "OnsChannel";

MQClient::MQClient(const std::string& group) : group_(group) {
  if (const char* addresses = std::getenv("NAMESRV_ADDR")) addresses_ = addresses;
}

MQClient::~MQClient() = default;

std::string MQClient::version() { return "OrbitMQ " ORBITMQ_VERSION_STRING; }

void MQClient::setGroupName(const std::string& group) {
  internal::Bridge::CheckFixed(*this, __func__, group != group_);
  group_ = group;
}

void MQClient::setNameSpace(const std::string& name) {
  internal::Bridge::CheckFixed(*this, __func__, name != name_space_);
  name_space_ = name;
}

void MQClient::setSessionCredentials(const std::string& access_key, const std::string& secret_key,
                                     const std::string& channel) {
  internal::Bridge::CheckFixed(
      *this, __func__,
      access_key != credentials_.getAccessKey() || secret_key != credentials_.getSecretKey());
  credentials_ = {access_key, secret_key, channel};
}

void MQClient::setLogLevel(elogLevel level) {
  log_level_ = level;
  log_requested_ = true;
}

void MQClient::setLogPath(const std::string& directory) {
  log_directory_ = directory;
  log_requested_ = true;
}

void MQClient::setLogFileSizeAndNum(int count, long mebibytes) {
  log_file_count_ = count;
  log_file_mebibytes_ = mebibytes;
  log_requested_ = true;
}

}  // namespace rocketmq
