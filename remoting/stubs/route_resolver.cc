// SPDX-License-Identifier: Apache-2.0
#include "remoting/stubs/route_resolver.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <string_view>
#include <tuple>

#include "common/base/injected_bug.h"
#include "common/base/limits.h"
#include "common/base/strings.h"
#include "common/message/limits.h"
#include "common/message/sys_flag.h"
#include "remoting/protocol/bodies/cluster/route_epochs.h"
#include "remoting/protocol/codes.h"
#include "remoting/stubs/namesrv_stub.h"
#include "remoting/stubs/stub_call.h"

namespace orbitmq::net {
namespace {

constexpr Duration kSuspectFor = std::chrono::seconds(5);
// Twice the SDK's default poll interval. Epochs must expire, because they are reset when a cluster is
// rebuilt.
constexpr Duration kEpochValidFor = std::chrono::seconds(60);
// Brokers register with a restarted NameServer within a few seconds, but not at the same moment.
constexpr Duration kVanishedGroupKeptFor = std::chrono::seconds(10);

// Returns the positive numbers in the header fields whose keys start with `prefix`, by the rest of the key.
template <class Number>
std::map<std::string, Number> NumbersByBroker(const proto::Command& reply, std::string_view prefix) {
  std::map<std::string, Number> numbers;
  for (const auto& [key, text] : reply.ext.entries()) {
    if (!key.starts_with(prefix)) continue;
    const Number number = ParseInt<Number>(text).value_or(0);
    if (number > 0) numbers[key.substr(prefix.size())] = number;
  }
  return numbers;
}

const proto::QueueData* QueuesOfBroker(const proto::TopicRouteData& route, const std::string& broker_name) {
  const auto found = std::ranges::find(route.queue_datas, broker_name, &proto::QueueData::broker_name);
  return found == route.queue_datas.end() ? nullptr : &*found;
}

template <class Body>
Status DecodeReplyBody(const proto::Command& reply, Body& body) {
  Result<Body> decoded = proto::DecodeBody<Body>(reply.JoinedBody().view());
  if (!decoded.ok()) return decoded.status();
  body = *std::move(decoded);
  return {};
}

// Completes `done` with the result of `merge`, or with the lookup's error.
template <class Responses, class T, class Merge>
Completion<Responses> MergeInto(Completion<T> done, Merge merge) {
  return [done = std::move(done), merge](Result<Responses> responses) mutable {
    if (!responses.ok()) return done(responses.status());
    done(merge(*responses));
  };
}

}  // namespace

// The successful response of one NameServer.
struct RouteResolver::Response {
  std::vector<proto::BrokerData> groups{};
  std::map<std::string, int64_t> epochs{};  // Keyed by broker name.
  AwaitedQueues awaited{};
  // The request determines which of these is set.
  proto::TopicRouteData route{};
  proto::ClusterInfo cluster{};
  proto::TopicList topics{};
  std::string value{};
  size_t attempt = 0;
};

struct RouteResolver::Query {
  proto::Command request;
  Duration timeout{};
  Status (*decode)(const proto::Command& reply, Response& response) = nullptr;
  Completion<Responses> done;  // Empty once the query has completed.
  std::string topic{};         // Set if the query is for a route.
  bool asks_all = true;
  std::shared_ptr<const std::vector<Endpoint>> namesrvs{};
  size_t first = 0;  // NameServers are asked in order, starting at this index.
  size_t attempt_count = 0;
  std::set<size_t> pending{};  // Attempts.
  Responses responses{};
  std::map<size_t, Status> errors{};  // Keyed by attempt.
  bool answered = false;              // There is a response, or an error says that the object does not exist.
  bool counting_down = false;         // The timer ends the wait for the other NameServers.
  Timer timer{};
};

void RouteResolver::FetchRoute(const std::string& topic, Duration timeout, Completion<ResolvedRoute> done) {
  Start(RouteQuery(topic, timeout, std::move(done)));
}

void RouteResolver::PollRoute(const std::string& topic, Duration timeout, Completion<ResolvedRoute> done) {
  Query query = RouteQuery(topic, timeout, std::move(done));
  query.asks_all = false;
  Start(std::move(query));
}

RouteResolver::Query RouteResolver::RouteQuery(const std::string& topic, Duration timeout,
                                               Completion<ResolvedRoute> done) {
  proto::GetRouteInfoRequestHeader header;
  header.topic = topic;
  header.accept_standard_json_only = true;
  const auto decode = [](const proto::Command& reply, Response& response) {
    const Status decoded = DecodeReplyBody(reply, response.route);
    response.groups = std::exchange(response.route.broker_datas, {});
    response.awaited = NumbersByBroker<int32_t>(reply, proto::kAwaitedQueuesKeyPrefix);
    return decoded;
  };
  auto merge = [this, topic, done = std::move(done)](Result<Responses> responses) mutable {
    ResolvedRoute resolved = responses.ok() ? MergeRoutes(*responses) : ResolvedRoute();
    if (responses.ok() || responses.status().code() == StatusCode::kNotFound)
      KeepRingMembers(topic, resolved);
    if (responses.ok()) {
      done(std::move(resolved));
    } else {
      done(responses.status());
    }
  };
  return {proto::MakeRequest(proto::RequestCode::kGetRouteinfoByTopic, header), timeout, decode,
          std::move(merge), topic};
}

void RouteResolver::FetchCluster(Duration timeout, Completion<proto::ClusterInfo> done) {
  const auto decode = [](const proto::Command& reply, Response& response) {
    const Status decoded = DecodeReplyBody(reply, response.cluster);
    for (auto& [name, group] : std::exchange(response.cluster.broker_addr_table, {})) {
      group.broker_name = name;
      response.groups.push_back(std::move(group));
    }
    return decoded;
  };
  const auto merge = [this](const Responses& responses) { return MergeClusters(responses); };
  Start({AllowMultiFrameResponse(BareRequest(proto::RequestCode::kGetBrokerClusterInfo)), timeout, decode,
         MergeInto<Responses>(std::move(done), merge)});
}

void RouteResolver::FetchMembers(const proto::GetBrokerMemberGroupRequestHeader& group, Duration timeout,
                                 Completion<proto::BrokerMemberGroup> done) {
  const auto decode = [](const proto::Command& reply, Response& response) {
    proto::GetBrokerMemberGroupResponseBody body;
    const Status decoded = DecodeReplyBody(reply, body);
    const proto::BrokerMemberGroup members = body.broker_member_group.value_or(proto::BrokerMemberGroup());
    if (!members.broker_addrs.empty())
      response.groups.push_back({members.broker_addrs, members.broker_name, members.cluster});
    return decoded;
  };
  const auto merge = [this](const Responses& responses) {
    const std::vector<Listing> listings = BestListings(responses);
    const proto::BrokerData best =
        listings.empty() ? proto::BrokerData() : WithLatestMaster(listings.front());
    return proto::BrokerMemberGroup{best.broker_addrs, best.broker_name, best.cluster};
  };
  Start({proto::MakeRequest(proto::RequestCode::kGetBrokerMemberGroup, group), timeout, decode,
         MergeInto<Responses>(std::move(done), merge)});
}

void RouteResolver::FetchTopics(Duration timeout, Completion<proto::TopicList> done) {
  const auto decode = [](const proto::Command& reply, Response& response) {
    return DecodeReplyBody(reply, response.topics);
  };
  const auto merge = [](const Responses& responses) {
    proto::TopicList all;
    std::set<std::string_view> seen;
    for (const Response& response : responses) {
      for (const std::string& topic : response.topics.topic_list) {
        if (seen.insert(topic).second) all.topic_list.push_back(topic);
      }
    }
    return all;
  };
  Start({AllowMultiFrameResponse(BareRequest(proto::RequestCode::kGetAllTopicListFromNameserver)), timeout,
         decode, MergeInto<Responses>(std::move(done), merge)});
}

void RouteResolver::FetchValue(const proto::GetKVConfigRequestHeader& key, Duration timeout,
                               Completion<std::string> done) {
  const auto decode = [](const proto::Command& reply, Response& response) {
    const auto header = proto::DecodeHeader<proto::GetKVConfigResponseHeader>(reply);
    if (!header.ok()) return Status(StatusCode::kCorrupt, header.status().text());
    response.value = header->value;
    return Status();
  };
  const auto merge = [](const Responses& responses) { return responses.front().value; };
  Start({proto::MakeRequest(proto::RequestCode::kGetKvConfig, key), timeout, decode,
         MergeInto<Responses>(std::move(done), merge)});
}

void RouteResolver::MarkSuspect(const Endpoint& master) {
  const MonoTime now = Now();
  std::erase_if(suspects_, [now](const auto& suspect) { return suspect.second <= now; });
  suspects_[master.ToString()] = now + kSuspectFor;
}

void RouteResolver::SetNamesrvs(std::vector<Endpoint> namesrvs) {
  const auto removed = [&namesrvs](const Endpoint& known) {
    return std::ranges::count(namesrvs, known) == 0;
  };
  std::erase_if(silent_, removed);
  std::erase_if(has_brokers_, removed);
  namesrvs_ = std::make_shared<const std::vector<Endpoint>>(std::move(namesrvs));
}

void RouteResolver::Start(Query query) {
  if (namesrvs_->empty()) {
    deps_.loop.Post(lifetime_.Guard([done = std::move(query.done)]() mutable {
      done(Status(StatusCode::kFailedPrecondition, "no NameServer is configured"));
    }));
    return;
  }
  query.namesrvs = namesrvs_;
  query.first = preferred_;
  if (BugInjected(Bug::kTrustOneNamesrv)) query.asks_all = false;
  const auto shared = std::make_shared<Query>(std::move(query));
  if (shared->asks_all) {
    AskRemaining(shared);
  } else {
    AskNext(shared);
  }
}

void RouteResolver::AskRemaining(const QueryPtr& query) {
  query->asks_all = true;
  while (query->attempt_count < query->namesrvs->size()) AskNext(query);
}

void RouteResolver::AskNext(const QueryPtr& query) {
  const size_t attempt = query->attempt_count++;
  query->pending.insert(attempt);
  query->timer.Cancel();
  if (!query->asks_all && query->attempt_count < query->namesrvs->size()) {
    query->timer = deps_.loop.PostAt(Now() + deps_.slow_after, lifetime_.Guard([this, query] {
      if (query->done) AskNext(query);
    }));
  }
  const auto parse = [decode = query->decode, attempt](const proto::Command& reply) -> Result<Response> {
    Response response{.epochs = NumbersByBroker<int64_t>(reply, proto::kMasterEpochKeyPrefix),
                      .attempt = attempt};
    if (Status decoded = decode(reply, response); !decoded.ok()) return decoded;
    return response;
  };
  auto on_reply = lifetime_.Guard(
      [this, query, attempt](Result<Response> reply) { OnReply(query, attempt, std::move(reply)); });
  deps_.rpc.Call(NamesrvOf(*query, attempt), query->request, query->timeout,
                 ExpectReply<Response>(std::move(on_reply), parse));
}

const Endpoint& RouteResolver::NamesrvOf(const Query& query, size_t attempt) const {
  return (*query.namesrvs)[(query.first + attempt) % query.namesrvs->size()];
}

void RouteResolver::OnReply(const QueryPtr& query, size_t attempt, Result<Response> reply) {
  const Endpoint& namesrv = NamesrvOf(*query, attempt);
  query->pending.erase(attempt);
  if (reply.ok() || reply.status().wire_code() >= 0) silent_.erase(namesrv);
  // A response that comes too late for this lookup still corrects the next one.
  const bool election = reply.ok() && RecordEpochs(*reply);
  const Status error = AnnotateNamesrvError(namesrv, reply.status());
  const bool answer = reply.ok() || (error.wire_code() >= 0 && error.code() == StatusCode::kNotFound);
  if (!answer && deps_.on_failure) deps_.on_failure(namesrv, error);
  if (reply.ok() && !reply->groups.empty()) has_brokers_.insert(namesrv);
  if (!answer) has_brokers_.erase(namesrv);
  if (!query->done) return;

  if (answer && !query->asks_all) {
    // Asking all of them about every missing topic would multiply the polls for topics that do not exist yet.
    const bool may_be_empty = !reply.ok() && !has_brokers_.contains(namesrv);
    // It has responded, unlike those before it.
    if (may_be_empty) preferred_ = (query->first + attempt) % query->namesrvs->size();
    if (may_be_empty || LacksRingMember(query->topic, reply)) AskRemaining(query);
  }
  query->answered = query->answered || answer;
  if (reply.ok()) {
    query->responses.push_back(*std::move(reply));
  } else {
    query->errors.emplace(attempt, error);
  }
  // Sends are waiting for the new master.
  if (election && !query->topic.empty()) return Finish(*query);
  if (query->answered) return query->asks_all ? FinishOrWait(query) : Finish(*query);
  if (query->attempt_count < query->namesrvs->size()) return AskNext(query);
  if (query->pending.empty()) Finish(*query);
}

void RouteResolver::FinishOrWait(const QueryPtr& query) {
  const auto is_silent = [&](size_t attempt) { return silent_.contains(NamesrvOf(*query, attempt)); };
  if (std::ranges::all_of(query->pending, is_silent)) return Finish(*query);
  if (std::exchange(query->counting_down, true)) return;
  query->timer = deps_.loop.PostAt(Now() + deps_.slow_after, lifetime_.Guard([this, query] {
    for (const size_t attempt : query->pending) silent_.insert(NamesrvOf(*query, attempt));
    Finish(*query);
  }));
}

void RouteResolver::Finish(Query& query) {
  query.timer.Cancel();
  Completion<Responses> done = std::move(query.done);
  if (query.responses.empty()) {
    // What a NameServer said explains more than the failure to reach another.
    const auto& [attempt, error] = *std::ranges::max_element(query.errors, {}, [](const auto& entry) {
      return std::tuple(entry.second.wire_code() >= 0, entry.second.code() == StatusCode::kNotFound,
                        entry.first);
    });
    if (query.answered && !query.asks_all) preferred_ = (query.first + attempt) % query.namesrvs->size();
    return done(deps_.annotate != nullptr ? deps_.annotate(NamesrvOf(query, attempt), error) : error);
  }
  // On a tie the earliest attempt wins, so that the preferred NameServer does not change needlessly.
  std::ranges::sort(query.responses, [this](const Response& a, const Response& b) {
    return std::pair(RankOf(a), b.attempt) > std::pair(RankOf(b), a.attempt);
  });
  const size_t best = query.responses.front().attempt;
  if (best > 0) preferred_ = (query.first + best) % query.namesrvs->size();
  done(std::move(query.responses));
}

bool RouteResolver::RecordEpochs(const Response& response) {
  const MonoTime now = Now();
  bool election = false;
  for (const proto::BrokerData& group : response.groups) {
    const auto epoch = response.epochs.find(group.broker_name);
    if (epoch == response.epochs.end() || !group.broker_addrs.contains(kMasterId)) continue;
    if (NewerEpochFor({&response, &group}) != nullptr) continue;
    if (latest_epochs_.size() >= limits::kNamesrvBrokersMax && !HasElectedMaster(group.broker_name)) continue;
    const auto [newest, first] = latest_epochs_.try_emplace(group.broker_name);
    election = election || (!first && epoch->second > newest->second.epoch);
    newest->second = {epoch->second, group.broker_addrs, now};
  }
  return election;
}

const RouteResolver::LatestEpoch* RouteResolver::NewerEpochFor(const Listing& listing) const {
  const auto epoch = listing.response->epochs.find(listing.group->broker_name);
  const auto newest = latest_epochs_.find(listing.group->broker_name);
  if (epoch == listing.response->epochs.end() || newest == latest_epochs_.end()) return nullptr;
  const bool valid = Now() - newest->second.confirmed_at < kEpochValidFor;
  return valid && epoch->second < newest->second.epoch ? &newest->second : nullptr;
}

RouteResolver::Rank RouteResolver::RankOf(const Listing& listing) const {
  const proto::QueueData* queues = QueuesOfBroker(listing.response->route, listing.group->broker_name);
  const bool writable = queues != nullptr && perm::Writable(queues->perm);
  if (NewerEpochFor(listing) != nullptr) return {1, writable};
  const auto master = listing.group->broker_addrs.find(kMasterId);
  if (master == listing.group->broker_addrs.end()) return {2, writable};
  const auto suspect = suspects_.find(master->second);
  return {suspect != suspects_.end() && suspect->second > Now() ? 3 : 4, writable};
}

RouteResolver::Rank RouteResolver::RankOf(const Response& response) const {
  Rank total{0, false};
  for (const proto::BrokerData& group : response.groups) {
    const auto [score, writable] = RankOf(Listing{&response, &group});
    total = {total.first + score, total.second || writable};
  }
  return total;
}

std::vector<RouteResolver::Listing> RouteResolver::BestListings(const Responses& responses) const {
  std::vector<Listing> best;
  std::map<std::string_view, size_t> indexes;
  for (const Response& response : responses) {
    for (const proto::BrokerData& group : response.groups) {
      const Listing listing{&response, &group};
      const auto [index, first] = indexes.try_emplace(group.broker_name, best.size());
      if (first) {
        best.push_back(listing);
      } else if (RankOf(listing) > RankOf(best[index->second])) {
        best[index->second] = listing;
      }
    }
  }
  return best;
}

proto::BrokerData RouteResolver::WithLatestMaster(const Listing& listing) const {
  proto::BrokerData group = *listing.group;
  if (const LatestEpoch* newest = NewerEpochFor(listing)) group.broker_addrs = newest->addresses;
  return group;
}

ResolvedRoute RouteResolver::MergeRoutes(const Responses& responses) const {
  ResolvedRoute merged{responses.front().route};
  proto::TopicRouteData& route = merged.route;
  for (const Response& response : responses) {
    merged.awaited.insert(response.awaited.begin(), response.awaited.end());
    if (route.order_topic_conf.value_or("").empty() && response.route.order_topic_conf)
      route.order_topic_conf = response.route.order_topic_conf;
  }
  for (const Listing& listing : BestListings(responses)) {
    const std::string& name = listing.group->broker_name;
    const Response& source = *listing.response;
    route.broker_datas.push_back(WithLatestMaster(listing));
    // A NameServer that is in touch with the master knows better than one that is waiting for it.
    if (listing.group->broker_addrs.contains(kMasterId) && !source.awaited.contains(name))
      merged.awaited.erase(name);
    if (&source == &responses.front()) continue;
    std::erase_if(route.queue_datas, [&name](const auto& queues) { return queues.broker_name == name; });
    if (const proto::QueueData* queues = QueuesOfBroker(source.route, name))
      route.queue_datas.push_back(*queues);
    const auto& mappings = source.route.topic_queue_mapping_by_broker;
    if (!mappings || !mappings->contains(name)) continue;
    if (!route.topic_queue_mapping_by_broker) route.topic_queue_mapping_by_broker.emplace();
    (*route.topic_queue_mapping_by_broker)[name] = mappings->at(name);
  }
  return merged;
}

proto::ClusterInfo RouteResolver::MergeClusters(const Responses& responses) const {
  proto::ClusterInfo merged;
  for (const Listing& listing : BestListings(responses))
    merged.broker_addr_table[listing.group->broker_name] = WithLatestMaster(listing);
  std::map<std::string, proto::BrokerData> lost;
  std::set<std::string> wiped;
  for (const Response& response : responses) {
    const proto::ClusterInfo& view = response.cluster;
    for (const auto& [cluster, names] : view.cluster_addr_table)
      merged.cluster_addr_table[cluster].insert(names.begin(), names.end());
    if (view.lost_broker_table) lost.insert(view.lost_broker_table->begin(), view.lost_broker_table->end());
    if (view.write_wiped_brokers)
      wiped.insert(view.write_wiped_brokers->begin(), view.write_wiped_brokers->end());
  }
  std::erase_if(lost,
                [&merged](const auto& group) { return merged.broker_addr_table.contains(group.first); });
  if (!lost.empty()) merged.lost_broker_table = std::move(lost);
  if (!wiped.empty()) merged.write_wiped_brokers = std::move(wiped);
  return merged;
}

bool RouteResolver::LacksRingMember(const std::string& topic, const Result<Response>& reply) const {
  const auto ring = rings_.find(topic);
  if (ring == rings_.end()) return false;
  return !reply.ok() || std::ranges::any_of(ring->second, [&reply](const auto& member) {
    return QueuesOfBroker(reply->route, member.first) == nullptr;
  });
}

void RouteResolver::KeepRingMembers(const std::string& topic, ResolvedRoute& resolved) {
  const MonoTime now = Now();
  std::map<std::string, RingMember> members;
  for (const RingSegment& segment : HashRingOf(resolved.route, resolved.awaited))
    members[segment.broker_name] = {segment.queue_count};
  if (const auto previous = rings_.extract(topic)) {
    for (auto [name, member] : previous.mapped()) {
      if (members.contains(name) || QueuesOfBroker(resolved.route, name) != nullptr) continue;
      member.kept_until = std::min(member.kept_until, now + kVanishedGroupKeptFor);
      if (member.kept_until <= now) continue;
      members[name] = member;
      resolved.awaited[name] = member.queue_count;
    }
  }
  if (members.empty()) return;
  if (rings_.size() >= limits::kTopicsMax) rings_.erase(rings_.begin());
  rings_[topic] = std::move(members);
}

}  // namespace orbitmq::net
