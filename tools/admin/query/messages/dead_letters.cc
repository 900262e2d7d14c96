// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/query/messages/dead_letters.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "common/base/base64.h"
#include "common/base/strings.h"
#include "common/base/utf8.h"
#include "common/message/message_id.h"
#include "common/message/message_properties.h"
#include "common/message/names.h"
#include "common/message/sys_flag.h"
#include "remoting/protocol/bodies/groups/pop_codec.h"
#include "remoting/protocol/bodies/groups/redelivery.h"
#include "remoting/protocol/codes.h"
#include "remoting/protocol/header_codec.h"
#include "tools/admin/client/extension_call.h"
#include "tools/admin/client/name_checks.h"
#include "tools/admin/query/messages/message_view.h"

namespace orbitmq::tools {
namespace {

struct DeadLetterPage {
  proto::DeadLetterPageHeader header{};
  Bytes records{};
  bool has_resent_times = false;
};

Result<DeadLetterPage> GetDeadLetterPage(Cluster& cluster, const Endpoint& broker, const std::string& group,
                                         int64_t offset) {
  const proto::DeadLettersRequestHeader header{group, DlqTopic(group), offset};
  for (BrokerWait wait(cluster, broker);;) {
    const auto reply =
        CallExtension(cluster.admin(), broker,
                      proto::MakeRequest(proto::RequestCode::kGetDeadLetterStates, header), "resend history");
    if (!reply.ok()) return reply.status();
    auto page = proto::DecodeHeader<proto::DeadLetterPageHeader>(*reply);
    if (!page.ok()) return page.status();
    if (page->waiting_for.empty()) return DeadLetterPage{*std::move(page), reply->JoinedBody(), true};
    if (Status paused = wait.Pause(page->waiting_for); !paused.ok()) return paused;
  }
}

// For Apache's broker.
Result<DeadLetterPage> PullDeadLetterPage(Cluster& cluster, const Endpoint& broker, const std::string& group,
                                          int64_t offset) {
  proto::PullMessageRequestHeader header;
  header.consumer_group = names::kToolsConsumerGroup;
  header.topic = DlqTopic(group);
  header.queue_offset = offset;
  header.max_msg_nums = proto::kDeadLettersPerRequestMax;
  header.sys_flag = pull_flag::kSubscription;
  header.subscription = kSubscribeAll;
  header.expression_type = kExpressionTypeTag;
  auto reply = cluster.admin().Call(&net::BrokerStub::Pull, broker, header);
  if (reply.status().wire_code() == proto::ResponseCode::kNoPermission) {
    return reply.status().Annotate(StrCat("if the topic is not readable, run mqadmin updateTopicPerm -b ",
                                          ShellWord(broker.ToString()), " -t ", ShellWord(header.topic),
                                          " -p 6"));
  }
  if (!reply.ok()) return reply.status();
  return DeadLetterPage{
      {.max_offset = reply->header.max_offset, .next_offset = reply->header.next_begin_offset},
      std::move(reply->body)};
}

bool IsSelectedDeadLetter(const DeadLetter& message, const DeadLetterSelection& selection) {
  const int64_t stored_ms = ToEpochMillis(message.view.store_time);
  return stored_ms >= selection.begin_ms && stored_ms < selection.end_ms &&
         (selection.topic.empty() || message.topic == selection.topic) &&
         (selection.ids.empty() || selection.ids.contains(message.id) ||
          selection.ids.contains(message.offset_id)) &&
         (selection.filter == nullptr || selection.filter->MatchesProperties(message.view.properties));
}

Result<std::vector<DeadLetter>> SelectDeadLetters(const DeadLetterPage& page, const DeadLetterQueue& queue,
                                                  const DeadLetterSelection& selection) {
  const std::vector<std::string_view> resent_times = Split(page.header.resent_times, ',');
  std::vector<DeadLetter> selected;
  std::string_view rest = page.records.view();
  for (size_t i = 0; !rest.empty(); ++i) {
    const auto view = DecodeMessage(rest, BodyCheck::kTrust);
    if (!view.ok()) return view.status().Annotate(queue.broker.ToString());
    rest.remove_prefix(static_cast<size_t>(view->total_bytes));
    DeadLetter message{.page = page.records,
                       .view = *view,
                       .broker_name = queue.broker_name,
                       .offset_id = EncodeOffsetMessageId({view->store_host, view->log_offset})};
    message.id = FindProperty(view->properties, property::kUniqueKey).value_or(message.offset_id);
    message.topic = proto::PoppedTopic(FindProperty(view->properties, property::kRetryTopic).value_or(""),
                                       selection.group);
    if (page.has_resent_times) {
      if (i < resent_times.size()) message.resent_ms = ParseInt<int64_t>(resent_times[i]);
      if (!message.resent_ms)
        return Status(StatusCode::kCorrupt, StrCat(queue.broker.ToString(), ": invalid resentTimes"));
    }
    if (view->queue_offset.value < queue.end && IsSelectedDeadLetter(message, selection))
      selected.push_back(std::move(message));
  }
  return selected;
}

}  // namespace

Result<std::vector<DeadLetterQueue>> FindDeadLetterQueues(Cluster& cluster, const std::string& group) {
  const auto view = cluster.View();
  if (!view.ok()) return view.status();
  cluster.ReportLostBrokers();
  std::vector<DeadLetterQueue> queues;
  const auto route = cluster.Route(DlqTopic(group));
  if (route.status().wire_code() == proto::ResponseCode::kTopicNotExist) {
    if (Status known = CheckGroupIsKnown(cluster, BrokersToCheckNames(*view), group); !known.ok())
      return known;
    return queues;
  }
  if (!route.ok()) return route.status();
  for (const proto::BrokerData& broker : route->broker_datas) {
    if (const auto address = SelectAddress(broker))
      queues.push_back({broker.broker_name, *address, MasterAddress(broker).has_value()});
  }
  std::ranges::sort(queues, {}, &DeadLetterQueue::broker_name);
  return queues;
}

Result<int64_t> ScanDeadLetters(Cluster& cluster, const DeadLetterQueue& queue,
                                const DeadLetterSelection& selection, const DeadLetterVisitor& visit) {
  DeadLetterQueue rest = queue;
  auto read = &GetDeadLetterPage;
  while (rest.begin < rest.end) {
    if (cluster.observer().Interrupted()) return InterruptedError();
    auto page = read(cluster, queue.broker, selection.group, rest.begin);
    if (page.status().code() == StatusCode::kNotSupported) {
      read = &PullDeadLetterPage;
      page = read(cluster, queue.broker, selection.group, rest.begin);
    }
    if (!page.ok()) return page.status();
    rest.end = std::min(rest.end, page->header.max_offset);
    if (rest.begin >= rest.end) break;
    if (page->header.next_offset <= rest.begin) {
      return Status(StatusCode::kIoError,
                    StrCat(queue.broker.ToString(), ": cannot read the dead letter at offset ", rest.begin));
    }
    rest.begin = page->header.next_offset;
    const auto selected = SelectDeadLetters(*page, rest, selection);
    if (!selected.ok()) return selected.status();
    if (!selected->empty() && !visit(*selected)) break;
    cluster.observer().ReportProgress(
        StrCat(queue.broker_name, ": at dead letter ", std::min(rest.begin, rest.end), " of ", rest.end));
  }
  return std::min(rest.begin, rest.end);
}

Json::Members ToJson(const DeadLetter& message, size_t body_bytes_max) {
  const MessageView& view = message.view;
  PropertyMap properties = PropertiesToMap(view.properties);
  std::erase_if(properties, [](const auto& property) { return !IsUtf8(property.first); });
  Json::Members members = {{"msgId", message.id},
                           {"offsetMsgId", message.offset_id},
                           {"topic", message.topic},
                           {"brokerName", message.broker_name},
                           {"queueOffset", view.queue_offset.value},
                           {"bornTimestamp", ToEpochMillis(view.born_time)},
                           {"bornHost", view.born_host.ToString()},
                           {"storeTimestamp", ToEpochMillis(view.store_time)},
                           {"resentTimestamp", Json::Time(message.resent_ms.value_or(0))},
                           {"reconsumeTimes", view.reconsume_times},
                           {"flag", view.flag},
                           {"sysFlag", view.sys_flag},
                           {"properties", Json::ObjectOf(properties)}};
  if (!IsUtf8(view.properties)) members.emplace_back("propertiesBase64", Base64(view.properties));
  if (const auto body = PlainBody(view, body_bytes_max); !body) {
    members.emplace_back("compressedBodyBase64", Base64(view.body));
  } else if (IsUtf8(*body)) {
    members.emplace_back("body", *body);
  } else {
    members.emplace_back("bodyBase64", Base64(*body));
  }
  return members;
}

}  // namespace orbitmq::tools
