// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "RocketMQClient.h"

namespace rocketmq {

// The credentials with which a client signs its requests.
class ROCKETMQ_CLASS SessionCredentials {
 public:
  // The names of the request fields that carry credentials.
  ROCKETMQ_ABI static const std::string AccessKey, SecretKey, Signature, SignatureMethod, ONSChannelKey;

  ROCKETMQ_ABI SessionCredentials() {}
  ROCKETMQ_ABI SessionCredentials(const std::string& access_key, const std::string& secret_key,
                                  const std::string& channel)
      : access_key_(access_key), secret_key_(secret_key), channel_(channel) {}

  // The user's name and password.
  ROCKETMQ_ABI std::string getAccessKey() const { return access_key_; }
  ROCKETMQ_ABI void setAccessKey(const std::string& key) { access_key_ = key; }
  ROCKETMQ_ABI std::string getSecretKey() const { return secret_key_; }
  ROCKETMQ_ABI void setSecretKey(const std::string& key) { secret_key_ = key; }

  // Clients do not use these values.
  ROCKETMQ_ABI std::string getAuthChannel() const { return channel_; }
  ROCKETMQ_ABI void setAuthChannel(const std::string& channel) { channel_ = channel; }
  ROCKETMQ_ABI std::string getSignature() const { return signature_; }
  ROCKETMQ_ABI void setSignature(const std::string& signature) { signature_ = signature; }
  ROCKETMQ_ABI std::string getSignatureMethod() const { return method_; }
  ROCKETMQ_ABI void setSignatureMethod(const std::string& method) { method_ = method; }

  // Whether both keys and the channel are set.
  ROCKETMQ_ABI bool isValid() const {
    return !access_key_.empty() && !secret_key_.empty() && !channel_.empty();
  }

 private:
  std::string access_key_;
  std::string secret_key_;
  std::string channel_ = "ALIYUN";
  std::string signature_;
  std::string method_;
};

}  // namespace rocketmq
