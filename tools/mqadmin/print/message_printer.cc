// SPDX-License-Identifier: Apache-2.0
#include "tools/mqadmin/print/message_printer.h"

#include <algorithm>
#include <map>
#include <string_view>
#include <vector>

#include "common/base/base64.h"
#include "common/base/strings.h"
#include "common/base/utf8.h"
#include "tools/admin/query/messages/message_track.h"
#include "tools/admin/text/java_format.h"
#include "tools/admin/text/java_text.h"

namespace orbitmq::tools {
namespace {

std::string PropertiesText(const PropertyMap& properties) {
  return JavaMapText(std::map<std::string, std::string>(properties.begin(), properties.end()));
}

// Formats bytes like Java's Arrays.toString.
std::string BytesText(std::string_view bytes) {
  std::string out = "[";
  for (const char byte : bytes) {
    StrAppend(out, out.size() == 1 ? "" : ", ", static_cast<int>(static_cast<signed char>(byte)));
  }
  return out + "]";
}

// The same directory as in Apache's mqadmin, so that existing scripts find the bodies.
constexpr char kBodyBase[] = "/tmp";

std::string BodyPath(const ShownMessage& message, int copy) {
  std::string name = message.Id();
  for (char& c : name) c = c == '/' ? '_' : c;  // A client chose the id, so it may contain any character.
  return StrCat("rocketmq/msgbodys/", name, copy > 0 ? StrCat("_", copy) : "");
}

// Prints the tracks in Apache's format, or a warning if there are none.
Status ShowTracks(Session& session, const ShownMessage& message) {
  const auto tracks = TracksOf(session.cluster(), message);
  if (!tracks.ok()) session.Warn(tracks.status().Annotate("cannot determine the consumption status"));
  std::vector<Json> list;
  session.out().Text(tracks.ok() && tracks->empty() ? "\n\nWARN: No Consumer\n" : "\n\n");
  for (const MessageTrack& track : tracks.ok() ? *tracks : std::vector<MessageTrack>()) {
    session.out().Line(StrCat("MessageTrack [consumerGroup=", track.group, ", trackType=", track.type,
                              ", exceptionDesc=", track.failure, "]"));
    list.push_back(
        Json::Object({{"group", track.group}, {"trackType", track.type}, {"exceptionDesc", track.failure}}));
  }
  session.out().Stream("found",
                       Json::Object({{"message", MessageJson(message)}, {"tracks", Json::Array(list)}}));
  return {};
}

}  // namespace

std::string MessageText(const ShownMessage& message, TextForm form) {
  const MessageView& view = message.view;
  const bool prepared =
      form == TextForm::kPulled && message.Property(property::kTransactionPrepared, "") == "true";
  return StrCat(
      "MessageExt [brokerName=", message.broker_name.empty() ? "null" : message.broker_name,
      ", queueId=", view.queue_id, ", storeSize=", view.total_bytes,
      ", queueOffset=", view.queue_offset.value, ", sysFlag=", view.sys_flag,
      ", bornTimestamp=", ToEpochMillis(view.born_time), ", bornHost=/", view.born_host.ToString(),
      ", storeTimestamp=", ToEpochMillis(view.store_time), ", storeHost=/", view.store_host.ToString(),
      ", msgId=", message.OffsetId(), ", commitLogOffset=", view.log_offset.value,
      ", bodyCRC=", static_cast<int32_t>(view.body_crc), ", reconsumeTimes=", view.reconsume_times,
      ", preparedTransactionOffset=", view.prepared_transaction_offset, ", toString()=Message{topic='",
      view.topic, "', flag=", view.flag, ", properties=", PropertiesText(message.properties),
      ", body=", form == TextForm::kPulled ? BytesText(message.body) : "null", ", transactionId='",
      prepared ? message.UniqueKey() : "null", "'}]");
}

Json MessageJson(const ShownMessage& message) {
  Json::Members members = ToJson(message);
  members.emplace_back("flag", message.view.flag);
  // JSON text cannot represent what is not valid UTF-8.
  const auto is_text = [](const auto& entry) { return IsUtf8(entry.first) && IsUtf8(entry.second); };
  if (!std::ranges::all_of(message.properties, is_text))
    members.emplace_back("propertiesBase64", Base64(PropertiesFromMap(message.properties)));
  if (message.still_compressed) members.emplace_back("compressedBodyBase64", Base64(message.body));
  if (IsUtf8(message.body)) {
    members.emplace_back("body", message.body);
  } else {
    members.emplace_back("bodyBase64", Base64(message.body));
  }
  return Json::Object(members);
}

Status ShowMessage(Session& session, const ShownMessage& message, const ShowOptions& options) {
  const MessageView& view = message.view;
  const std::string path = BodyPath(message, options.copy);
  if (options.body_file) {
    const Status written = session.WritePrivateFile(kBodyBase, path, message.body);
    if (!written.ok()) session.Warn(written.Annotate("cannot save the message body"));
  }
  const auto line = [&session](std::string_view label, std::string_view value) {
    const std::string arguments[] = {std::string(label), std::string(value)};
    session.out().Text(JavaFormat("%-20s %s%n", arguments));
  };
  if (options.offset_id) line("OffsetID:", message.OffsetId());
  line("Topic:", view.topic);
  line("Tags:", StrCat("[", message.Property(property::kTags, "null"), "]"));
  line("Keys:", StrCat("[", message.Property(property::kKeys, "null"), "]"));
  line("Queue ID:", StrCat(view.queue_id));
  line("Queue Offset:", StrCat(view.queue_offset.value));
  line("CommitLog Offset:", StrCat(view.log_offset.value));
  line("Reconsume Times:", StrCat(view.reconsume_times));
  line("Born Timestamp:", HumanMillis(ToEpochMillis(view.born_time)));
  line("Store Timestamp:", HumanMillis(ToEpochMillis(view.store_time)));
  line("Born Host:", view.born_host.ToString());
  line("Store Host:", view.store_host.ToString());
  line("System Flag:", StrCat(view.sys_flag));
  line("Properties:", PropertiesText(message.properties));
  if (options.body_file) line("Message Body Path:", StrCat(kBodyBase, "/", path));
  if (options.body_text) line("Message Body:", ReplaceInvalidUtf8(message.body));
  return ShowTracks(session, message);
}

}  // namespace orbitmq::tools
