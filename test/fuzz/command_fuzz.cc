// SPDX-License-Identifier: Apache-2.0
// Fuzzes both header formats and the signature check. A decoded command must encode and decode again to the
// same command.
#include "common/base/check.h"
#include "remoting/protocol/command_codec.h"
#include "remoting/protocol/headers/headers.h"
#include "remoting/rpc/request_signature.h"
#include "test/fuzz/fuzz_driver.h"
#include "test/fuzz/golden_corpus.h"

namespace orbitmq::proto {
namespace {

void CheckSame(const CommandView& a, const CommandView& b) {
  ORBITMQ_CHECK(a.code == b.code && a.flag == b.flag && a.opaque == b.opaque, "a numeric field changed");
  ORBITMQ_CHECK(a.remark == b.remark && a.body == b.body, "the remark or body changed");
  for (const auto& [key, value] : a.ext) {
    // The binary format omits empty values.
    ORBITMQ_CHECK(value.empty() || b.Ext(key) == value, "extFields changed");
  }
}

// The typed header decoders must cope with arbitrary extFields.
void ReadTyped(const CommandView& view) {
  (void)DecodeHeader<SendMessageRequestHeaderView>(view, SendNameForm(view.code));
  (void)DecodeHeader<SendMessageResponseHeader>(view);
  (void)DecodeHeader<PullMessageRequestHeaderView>(view);
  (void)DecodeHeader<PullMessageResponseHeader>(view);
  (void)DecodeHeader<RegisterBrokerRequestHeader>(view);
  (void)DecodeHeader<CreateTopicRequestHeader>(view);
  (void)DecodeHeader<SearchOffsetRequestHeader>(view);
}

fuzz::Outcome ReadCommand(std::string_view input) {
  const auto next = NextFrame(input);
  if (!next.ok() || !*next) return fuzz::Outcome::kRejected;
  CommandDecoder decoder;
  const Result<CommandView> view = decoder.Decode(**next);
  if (!view.ok()) {
    ORBITMQ_CHECK(!view.status().text().empty(), "a header was rejected without a reason");
    return fuzz::Outcome::kRejected;
  }
  ReadTyped(*view);
  ORBITMQ_CHECK(!net::HasValidSignature(*view, "a secret that no input knows"), "a signature was forged");
  for (SerializeType serialize : {SerializeType::kJson, SerializeType::kBinary}) {
    const Command command = ToOwned(*view);
    Result<std::string> frame = EncodeFrameHead(command, serialize);
    if (!frame.ok()) continue;
    *frame += command.JoinedBody().view();
    const auto again = NextFrame(*frame);
    ORBITMQ_CHECK(again.ok() && *again, "an encoded command is not a valid frame");
    CommandDecoder other;
    const Result<CommandView> decoded = other.Decode(**again);
    // An empty key cannot be written to a binary header; JSON allows it.
    if (!decoded.ok() && serialize == SerializeType::kBinary && view->Ext("").has_value()) continue;
    ORBITMQ_CHECK(decoded.ok(), "an encoded command does not decode");
    CheckSame(*view, *decoded);
  }
  return fuzz::Outcome::kAccepted;
}

}  // namespace
}  // namespace orbitmq::proto

orbitmq::fuzz::FuzzCase orbitmq::fuzz::GetFuzzCase() { return {GoldenFrames, proto::ReadCommand}; }
