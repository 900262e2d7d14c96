// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "common/message/message_codec.h"
#include "orbitmq/result.h"
#include "remoting/rpc/request_kind.h"

namespace orbitmq::net {

class ServerRequest;

// The authenticated sender of a request. The server's RequestCheck has already authorized the topics and
// groups that the request names; a handler asks the principal about anything else that it is going to touch.
// The Check methods audit a denial and return kPermissionDenied with a text for the client.
//
// Threads: any.
class Principal {
 public:
  virtual ~Principal() = default;
  virtual const std::string& user() const = 0;
  virtual bool is_super_user() const = 0;
  // Whether another server sent the request on this user's behalf, over a connection that it shares.
  virtual bool is_forwarded() const { return false; }
  // Whether the user has lost a right or a password since the request was authenticated.
  virtual bool revoked() const { return false; }
  // The client's address. It differs from the peer's if another server forwarded the request.
  virtual const HostAddress& host() const = 0;

  // Does not audit, because the server asks on its own initiative.
  virtual bool MayPublishTo(std::string_view topic) const = 0;
  // Checks a record that the request addresses by log offset. `group` is the request's consumer group, if
  // any. Only the audit log names the record's topic.
  virtual Status CheckRecord(int32_t code, const MessageView& record, std::string_view group) const = 0;
  // Audits a request for a log offset at which no record starts, unless the sender may read every record.
  virtual void AuditInvalidPosition(int32_t code, LogOffset at) const = 0;
  // Has a request audited whose handler finds that it is not routine. `resource` and `detail`: see
  // AuditEvent.
  virtual void AuditChange(ServerRequest& request, std::string resource, std::string detail) const = 0;
};

// Null if the server does not authenticate requests.
using PrincipalRef = std::shared_ptr<const Principal>;

}  // namespace orbitmq::net
