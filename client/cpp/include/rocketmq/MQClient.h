// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "MQClientException.h"
#include "SessionCredentials.h"

namespace rocketmq {

// The minimum severity of log lines. FATAL turns the log off. TRACE and LEVEL_NUM mean DEBUG.
enum elogLevel {
  eLOG_LEVEL_FATAL = 1,
  eLOG_LEVEL_ERROR,
  eLOG_LEVEL_WARN,
  eLOG_LEVEL_INFO,
  eLOG_LEVEL_DEBUG,
  eLOG_LEVEL_TRACE,
  eLOG_LEVEL_LEVEL_NUM
};

namespace orbitmq_internal {
struct Bridge;
}  // namespace orbitmq_internal

// The settings of every producer and consumer. start() reads and validates them, so a later change applies to
// the next start. For a setting that is marked "fixed", a change throws while the client runs, because
// rocketmq-client-cpp would apply it immediately.
//
// A copy of a client object controls the same client. The last copy's destructor shuts it down, but
// during exit() it waits at most 3 s for work in progress.
//
// Threads: a setter must not overlap another call on the object. All other methods of the clients are
// thread-safe, and may be called from listeners and callbacks.
class ROCKETMQ_CLASS OrbitMQClientBase {
 public:
  ROCKETMQ_ABI virtual ~OrbitMQClientBase();

  // Returns the name and version of the library.
  ROCKETMQ_ABI virtual std::string version();

  // The group: at most 120 characters from `[A-Za-z0-9_%|-]`. A DefaultMQProducer accepts any name, and
  // uses DEFAULT_CPP_PRODUCER instead of an invalid one. Fixed.
  ROCKETMQ_ABI const std::string& getGroupName() const { return group_; }
  ROCKETMQ_ABI void setGroupName(const std::string& group);

  // The NameServers, as `host:port;host:port`. The default is the environment variable NAMESRV_ADDR.
  ROCKETMQ_ABI const std::string& getNamesrvAddr() const { return addresses_; }
  ROCKETMQ_ABI void setNamesrvAddr(const std::string& addresses) { addresses_ = addresses; }

  // Looking up the NameServers over HTTP is not supported: start() throws if there is only a domain.
  ROCKETMQ_ABI const std::string& getNamesrvDomain() const { return domain_; }
  ROCKETMQ_ABI void setNamesrvDomain(const std::string& domain) { domain_ = domain; }

  // Part of the client id, and of the path of broadcasting offsets. It need not be unique.
  ROCKETMQ_ABI const std::string& getInstanceName() const { return instance_name_; }
  ROCKETMQ_ABI void setInstanceName(const std::string& name) { instance_name_ = name; }

  // If not empty, topics and groups have the prefix `name%` on the servers. Fixed.
  // A topic or group that contains `name` but lacks that prefix is rejected as ambiguous.
  ROCKETMQ_ABI const std::string& getNameSpace() const { return name_space_; }
  ROCKETMQ_ABI void setNameSpace(const std::string& name);

  // If both keys are empty, the client uses ORBITMQ_ACCESS_KEY and ORBITMQ_SECRET_KEY. Fixed.
  ROCKETMQ_ABI const SessionCredentials& getSessionCredentials() const { return credentials_; }
  ROCKETMQ_ABI void setSessionCredentials(const std::string& access_key, const std::string& secret_key,
                                          const std::string& channel);

  // Whether to use TLS, and the file with the `tls.client.*` properties (if empty,
  // /etc/rocketmq/tls.properties). Unless `tls.client.authServer` decides, the server's certificate is
  // verified if the file has `tls.client.trustCertPath` or `tls.server.mode=enforcing`.
  ROCKETMQ_ABI bool getEnableSsl() const { return tls_; }
  ROCKETMQ_ABI void setEnableSsl(bool enabled) { tls_ = enabled; }
  ROCKETMQ_ABI const std::string& getSslPropertyFile() const { return tls_file_; }
  ROCKETMQ_ABI void setSslPropertyFile(const std::string& path) { tls_file_ = path; }

  // Whether the client writes trace records to the topic RMQ_SYS_TRACE_TOPIC.
  ROCKETMQ_ABI bool getMessageTrace() const { return trace_; }
  ROCKETMQ_ABI void setMessageTrace(bool enabled) { trace_ = enabled; }

  // Each of these setters turns on this client's log file, unless the level is FATAL. The defaults are
  // three files of 100 MiB in ROCKETMQ_CLIENT_LOG_DIR, or else in ~/logs/rocketmq-client.
  ROCKETMQ_ABI elogLevel getLogLevel() const { return log_level_; }
  ROCKETMQ_ABI void setLogLevel(elogLevel level);
  ROCKETMQ_ABI void setLogPath(const std::string& directory);
  ROCKETMQ_ABI void setLogFileSizeAndNum(int count, long mebibytes);

  // These settings are only stored. They tune parts of rocketmq-client-cpp that this library does not have.
  ROCKETMQ_ABI int getTcpTransportPullThreadNum() const { return transport_threads_; }
  ROCKETMQ_ABI void setTcpTransportPullThreadNum(int count) { transport_threads_ = count; }
  ROCKETMQ_ABI uint64_t getTcpTransportConnectTimeout() const { return connect_ms_; }
  ROCKETMQ_ABI void setTcpTransportConnectTimeout(uint64_t milliseconds) { connect_ms_ = milliseconds; }
  ROCKETMQ_ABI uint64_t getTcpTransportTryLockTimeout() const { return lock_ms_ / 1000; }  // In seconds.
  ROCKETMQ_ABI void setTcpTransportTryLockTimeout(uint64_t milliseconds) { lock_ms_ = milliseconds; }
  ROCKETMQ_ABI const std::string& getUnitName() const { return unit_name_; }
  ROCKETMQ_ABI void setUnitName(const std::string& name) { unit_name_ = name; }

 protected:
  ROCKETMQ_ABI explicit OrbitMQClientBase(const std::string& group);

 private:
  friend struct orbitmq_internal::Bridge;
  virtual bool HasSdkClient() const = 0;

  std::string group_;
  std::string addresses_;
  std::string domain_;
  std::string instance_name_ = "DEFAULT";
  std::string name_space_;
  SessionCredentials credentials_;
  bool tls_ = false;
  std::string tls_file_;
  bool trace_ = false;
  bool log_requested_ = false;
  elogLevel log_level_ = eLOG_LEVEL_INFO;
  std::string log_directory_;
  int log_file_count_ = 3;
  long log_file_mebibytes_ = 100;
  int transport_threads_ = 1;
  uint64_t connect_ms_ = 3000;
  uint64_t lock_ms_ = 3000;
  std::string unit_name_;
};

}  // namespace rocketmq
