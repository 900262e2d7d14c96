// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <exception>
#include <ostream>

#include "RocketMQClient.h"

namespace rocketmq {

// The base of the library's exceptions.
class ROCKETMQ_CLASS MQException : public std::exception {
 public:
  ROCKETMQ_ABI MQException(const std::string& text, int error, const char* file, int line)
      : MQException(text, error, file, "", line) {}
  ROCKETMQ_ABI MQException(const std::string& text, int error, const char* file, const char* type, int line)
      : m_msg(text), m_type(type), m_file(file), m_line(line), m_error(error) {}

  // What went wrong. For a send, also says if the message may have been stored.
  ROCKETMQ_ABI const char* what() const noexcept override { return m_msg.c_str(); }
  // The server's response code, or -1 if there is none.
  ROCKETMQ_ABI int GetError() const noexcept { return m_error; }
  // The name of the exception's class.
  ROCKETMQ_ABI virtual const char* GetType() const noexcept { return m_type.c_str(); }
  // Where the exception was created.
  ROCKETMQ_ABI const char* GetFile() const { return m_file.c_str(); }
  ROCKETMQ_ABI int GetLine() const { return m_line; }

 protected:
  // Applications' subclasses use these names.
  std::string m_msg;
  std::string m_type;
  std::string m_file;
  int m_line;
  int m_error;
};

ROCKETMQ_ABI inline std::ostream& operator<<(std::ostream& out, const MQException& error) {
  return out << error.GetType() << ": " << error.what();
}

// Defines a subclass of MQException.
#define DEFINE_MQCLIENTEXCEPTION(Type)                                                \
  class ROCKETMQ_CLASS Type : public ::rocketmq::MQException {                        \
   public:                                                                            \
    ROCKETMQ_ABI Type(const std::string& text, int error, const char* file, int line) \
        : MQException(text, error, file, #Type, line) {}                              \
  };

// Create or throw an exception that records the current source line.
#define NEW_MQEXCEPTION(Type, text, error) Type(text, error, __FILE__, __LINE__)
#define THROW_MQEXCEPTION(Type, text, error) throw NEW_MQEXCEPTION(Type, text, error)

// The library throws only the first of these.
DEFINE_MQCLIENTEXCEPTION(MQClientException)
DEFINE_MQCLIENTEXCEPTION(InterruptedException)
DEFINE_MQCLIENTEXCEPTION(MQBrokerException)
DEFINE_MQCLIENTEXCEPTION(RemotingException)
DEFINE_MQCLIENTEXCEPTION(UnknownHostException)

}  // namespace rocketmq
