// SPDX-License-Identifier: Apache-2.0
// Uses the C++ classes of librocketmq as a C++11 application does. Each case gets a topic with four queues.
// usage: cpp_api_cases --list | CASE NAMESRV TOPIC
#include <unistd.h>

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdio>
#include <cstdlib>
#include <deque>
#include <functional>
#include <future>
#include <mutex>
#include <stdexcept>
#include <thread>

// Applications declare the classes themselves, which an inline namespace would break.
namespace rocketmq {
class DefaultMQProducer;
class MQMessageExt;
}  // namespace rocketmq

#include "rocketmq/Arg_helper.h"
#include "rocketmq/DefaultMQProducer.h"
#include "rocketmq/DefaultMQPullConsumer.h"
#include "rocketmq/DefaultMQPushConsumer.h"
#include "rocketmq/TransactionMQProducer.h"

#define REQUIRE(condition) Require((condition), #condition, __LINE__)
#define THROWS(call, text) RequireThrow([&] { call; }, text, __LINE__)

namespace rocketmq {
namespace {

std::string namesrv;
std::string topic;

void Require(bool holds, const char* text, int line) {
  if (holds) return;
  std::fprintf(stderr, "line %d: %s\n", line, text);
  std::_Exit(1);
}

void RequireThrow(const std::function<void()>& call, const char* text, int line) {
  try {
    call();
  } catch (const MQClientException& error) {
    return Require(strstr(error.what(), text) != nullptr, error.what(), line);
  }
  Require(false, "no exception", line);
}

template <class T>
class Inbox {
 public:
  void Put(const T& item) {
    const std::lock_guard<std::mutex> lock(mutex_);
    items_.push_back(item);
    changed_.notify_all();
  }

  T Take(int seconds = 60) {
    std::unique_lock<std::mutex> lock(mutex_);
    REQUIRE(changed_.wait_for(lock, std::chrono::seconds(seconds), [this] { return !items_.empty(); }));
    const T item = items_.front();
    items_.pop_front();
    return item;
  }

 private:
  std::mutex mutex_;
  std::condition_variable changed_;
  std::deque<T> items_;
};

// Records messages, and fails the first `failures` calls.
template <class Kind = MessageListenerConcurrently>
struct Recorder : Kind, Inbox<MQMessageExt> {
  ConsumeStatus consumeMessage(const std::vector<MQMessageExt>& messages) override {
    REQUIRE(messages.size() == 1);
    Put(messages[0]);
    return failures-- > 0 ? RECONSUME_LATER : CONSUME_SUCCESS;
  }
  std::atomic<int> failures{0};
};

struct ROCKETMQCLIENT_API ByNumber : MessageQueueSelector {
  MQMessageQueue select(const std::vector<MQMessageQueue>& queues, const MQMessage&, void* number) override {
    if (number == nullptr) THROW_MQEXCEPTION(MQClientException, "no number", 1);
    return queues[*static_cast<size_t*>(number) % queues.size()];
  }
};

template <class Client>
Client Configured() {
  Client client(topic);
  client.setNamesrvAddr(namesrv);
  return client;
}

DefaultMQProducer StartedProducer() {
  auto producer = Configured<DefaultMQProducer>();
  producer.setSendMsgTimeout(30000);
  producer.start();
  return producer;
}

DefaultMQPushConsumer ConsumerFor(MQMessageListener& listener) {
  auto consumer = Configured<DefaultMQPushConsumer>();
  consumer.subscribe(topic, "");
  consumer.registerMessageListener(&listener);
  return consumer;
}

SendResult SendBody(const std::string& body, size_t number = 0) {
  MQMessage message(topic, "tag", body);
  ByNumber selector;
  return StartedProducer().send(message, &selector, &number);
}

void Values() {
  MQMessage message("t", "", "", 7, "body", false);
  REQUIRE(message.getProperties().size() == 1 && !message.isWaitStoreMsgOK() && message.getTags().empty());
  message.setKeys(std::vector<std::string>{"a", "b"});
  message.setDelayTimeLevel(3);
  REQUIRE(message.getProperty(MQMessage::PROPERTY_KEYS) == "a b" && message.getDelayTimeLevel() == 3);
  const MQMessageQueue queue("t", "b", 2);
  REQUIRE(queue < MQMessageQueue("t", "b", 10) && MQMessageQueue("t", "a", 3) < queue && !(queue < queue));
  REQUIRE(queue.toString() == "MessageQueue [topic=t, brokerName=b, queueId=2]");
  const Arg_helper words("-n host -v");
  REQUIRE(words.get_option_value("-n") == "host" && words.is_enable_option("-v"));
  REQUIRE(words.get_option_value("-v").empty() && words.get_option_value("-x").empty());
}

void Misuse() {
  MQMessage message(topic, "body");
  DefaultMQProducer producer(topic);
  THROWS(producer.send(message), "not running");
  THROWS(producer.start(), "NAMESRV_ADDR");
  producer.setNamesrvDomain("example.org");
  THROWS(producer.start(), "HTTP");
  producer.setNamesrvAddr(namesrv);
  producer.setMaxMessageSize(10);
  producer.start();
  THROWS(producer.setSessionCredentials("user", "secret", ""), "before start()");
  THROWS(producer.send(message, nullptr, nullptr), "selector");
  std::vector<MQMessage> none;
  THROWS(producer.send(none), "empty");
  MQMessage large(topic, "eleven bytes");
  THROWS(producer.send(large, static_cast<SendCallback*>(nullptr)), "body");
  message.setProperty("TIMER_DEL_UNIQKEY", "7");
  THROWS(producer.send(message), "recall");
  message.setSysFlag(1);
  THROWS(producer.send(message), "compressed");

  Recorder<> listener;
  auto consumer = Configured<DefaultMQPushConsumer>();
  THROWS(consumer.start(), "registerMessageListener");
  consumer.registerMessageListener(&listener);
  THROWS(consumer.start(), "subscribe");
  THROWS(consumer.subscribe("a b", "*"), "a b");
  THROWS(Configured<TransactionMQProducer>().sendMessageInTransaction(message, nullptr), "listener");
}

void EmptyValuesAndTuning() {
  Recorder<> listener;
  auto consumer = ConsumerFor(listener);
  consumer.setConsumeThreadCount(5000);
  consumer.setConsumeMessageBatchMaxSize(0);
  consumer.setMaxCacheMsgSizePerQueue(1000000);
  auto producer = Configured<DefaultMQProducer>();
  producer.setGroupName("web-1.example:4711");
  producer.setRetryTimes(100);
  producer.setSendMsgTimeout(INT_MAX);
  producer.setMaxMessageSize(1);
  producer.setCompressLevel(-1);
  for (OrbitMQClientBase* client : std::vector<OrbitMQClientBase*>{&producer, &consumer}) {
    client->setNamesrvAddr(namesrv + "," + namesrv + ";");
    client->setNamesrvDomain("");
    client->setInstanceName("");
    client->setSessionCredentials("", "", "");
    client->setTcpTransportConnectTimeout(0);
    client->setLogPath(topic);
    client->setLogFileSizeAndNum(0, 0);
  }
  producer.start();
  producer.start();
  consumer.start();
  consumer.setConsumeThreadCount(2);
  producer.setMaxMessageSize(INT_MAX);
  MQMessage message(topic, "body");
  message.setTags("");
  message.setDelayTimeLevel(-1);
  message.setProperty("colour", "");
  producer.send(message);
  REQUIRE(listener.Take().getBody() == "body");
  message.setTags("a||b ");
  for (const char* name : {"MSG_TYPE", "CORRELATION_ID", "TTL", "BUYER_ID"}) message.setProperty(name, "1");
  producer.send(message, static_cast<SendCallback*>(nullptr));
  const MQMessageExt received = listener.Take();
  REQUIRE(received.getTags() == "a||b " && received.getProperty("BUYER_ID") == "1");
  message.setDelayTimeLevel(19);
  producer.send(message);
}

void RetryAndForward() {
  auto producer = StartedProducer();
  MQMessage message(topic, "paid", "a b", 7, std::string(10000, '\0'), true);
  message.setProperty("colour", "red");
  const SendResult sent = producer.send(message);
  REQUIRE(message.getProperty(MQMessage::PROPERTY_UNIQ_CLIENT_MESSAGE_ID_KEYIDX) == sent.getMsgId());
  Recorder<> listener;
  listener.failures = 1;
  auto consumer = ConsumerFor(listener);
  consumer.start();
  const MQMessageExt first = listener.Take();
  REQUIRE(first.getOffsetMsgId() == sent.getOffsetMsgId() && first.getStoreHostString() == "127.0.0.1");
  REQUIRE(first.getQueueId() == sent.getMessageQueue().getQueueId() && first.getStoreSize() < 1000);
  MQMessageExt retried = listener.Take();
  REQUIRE(retried.getMsgId() == sent.getMsgId() && retried.getReconsumeTimes() == 1);
  // As if it came from a lite topic of another parent.
  retried.setProperty("__LITE_TOPIC", "a");
  retried.setProperty("INNER_MULTI_DISPATCH", "%LMQ%$parent$a");
  producer.send(retried);
  const MQMessageExt copy = listener.Take();
  REQUIRE(copy.getMsgId() != sent.getMsgId() && copy.getReconsumeTimes() == 0 && copy.getTopic() == topic);
  REQUIRE(copy.getBody() == message.getBody() && copy.getTags() == "paid" && copy.getKeys() == "a b");
  REQUIRE(copy.getFlag() == 7 && copy.getProperty("colour") == "red");
}

void SendForms() {
  auto producer = StartedProducer();
  ByNumber selector;
  size_t number = 6;
  MQMessage placed(topic, "placed");
  MQMessageQueue queue = producer.send(placed, &selector, &number).getMessageQueue();
  THROWS(producer.send(placed, &selector, nullptr), "no number");
  REQUIRE(producer.send(placed, &selector, &number, 2).getQueueOffset() == 1);
  queue.setTopic("");
  std::vector<MQMessage> batch(2, placed);
  REQUIRE(producer.send(batch, queue).getQueueOffset() == 2);
  REQUIRE(producer.send(placed, queue).getQueueOffset() == 4);
  producer.send(placed, queue, nullptr);
  producer.send(placed, &selector, &number, nullptr);
  producer.sendOneway(placed, queue);
  producer.sendOneway(placed, &selector, &number);
  batch.assign(2, MQMessage(topic, "anywhere"));
  producer.send(batch);
  producer.sendOneway(batch[0]);

  Recorder<> listener;
  auto consumer = ConsumerFor(listener);
  consumer.start();
  for (int i = 0; i < 12; ++i) {
    const MQMessageExt received = listener.Take();
    REQUIRE(received.getBody() == "anywhere" || received.getQueueId() == 2);
  }
}

template <class Kind>
struct SendEvents : Kind {
  explicit SendEvents(std::string& log) : events(log) {}
  ~SendEvents() override { events += "deleted "; }
  void onSuccess(SendResult&) override { events += "sent "; }
  void onException(MQException&) override { events += "failed "; }
  std::string& events;
};

void Callbacks() {
  std::string kept, sent, failed;
  SendEvents<SendCallback> shared(kept);
  auto producer = StartedProducer();
  MQMessage message(topic, "body");
  producer.send(message, &shared);
  producer.send(message, &shared);
  producer.send(message, new SendEvents<AutoDeleteSendCallBack>(sent));
  producer.setSendMsgTimeout(100);
  producer.send(message, MQMessageQueue(topic, "absent", 0), new SendEvents<AutoDeleteSendCallBack>(failed));
  producer.shutdown();
  REQUIRE(kept == "sent sent " && sent == "sent deleted " && failed == "failed deleted ");
}

// Nothing listens on port 1, and no send times out, so a send that waited would hang.
void Outage() {
  struct : SendCallback, Inbox<std::string> {
    void onSuccess(SendResult&) override {}
    void onException(MQException& error) override { Put(error.what()); }
  } failures;
  DefaultMQProducer producer(topic);
  producer.setNamesrvAddr("127.0.0.1:1");
  producer.setSendMsgTimeout(INT_MAX);
  producer.setCompressLevel(0);
  producer.start();
  MQMessage message(topic, std::string(1 << 20, 'x'));
  for (int i = 0; i < 20; ++i) producer.sendOneway(message);
  for (int i = 0; i < 250; ++i) producer.send(message, &failures);
  failures.Take();  // The memory is bounded.
  std::_Exit(0);
}

void Orderly() {
  SendBody("first");
  SendBody("second");
  Recorder<MessageListenerOrderly> listener;
  listener.failures = 2;
  auto consumer = ConsumerFor(listener);
  consumer.setConsumeMessageBatchMaxSize(32);
  consumer.setMaxReconsumeTimes(1);
  consumer.start();
  for (const char* body : {"first", "first", "first", "second"}) REQUIRE(listener.Take().getBody() == body);
}

// Starts a broadcasting consumer, whose first message must be `body`.
void ExpectBroadcast(const std::string& body, ConsumeFromWhere from = CONSUME_FROM_LAST_OFFSET) {
  Recorder<MessageListenerOrderly> listener;
  auto consumer = ConsumerFor(listener);
  consumer.setMessageModel(BROADCASTING);
  consumer.setConsumeFromWhere(from);
  consumer.start();
  REQUIRE(listener.Take().getBody() == body);
  consumer.shutdown();
}

void ResumeBroadcasting() {
  SendBody("while stopped");
  ExpectBroadcast("while stopped");
}

void Broadcasting() {
  SendBody("first");
  ExpectBroadcast("first", CONSUME_FROM_FIRST_OFFSET);
  ResumeBroadcasting();
}

struct Ledger : TransactionListener, Inbox<std::string> {
  LocalTransactionState executeLocalTransaction(const MQMessage&, void* state) override {
    if (state == nullptr) THROW_MQEXCEPTION(MQClientException, "database down", 1);
    return *static_cast<LocalTransactionState*>(state);
  }
  LocalTransactionState checkLocalTransaction(const MQMessageExt& message) override {
    if (message.getBody() != "checked") return UNKNOWN;
    Put(message.getTransactionId());
    return COMMIT_MESSAGE;
  }
};

void Transactions() {
  Recorder<> listener;
  auto consumer = ConsumerFor(listener);
  consumer.start();
  auto producer = Configured<TransactionMQProducer>();
  producer.setSendMsgTimeout(30000);
  producer.start();
  auto* ledger = new Ledger;
  producer.setTransactionListener(ledger);
  MQMessage message(topic, "decided");
  for (LocalTransactionState state : {ROLLBACK_MESSAGE, COMMIT_MESSAGE})
    REQUIRE(producer.sendMessageInTransaction(message, &state).getLocalTransactionState() == state);
  REQUIRE(listener.Take().getMsgId() == message.getTransactionId());
  message.setBody("checked");
  THROWS(producer.sendMessageInTransaction(message, nullptr), "database down");
  REQUIRE(ledger->Take() == message.getTransactionId());
  REQUIRE(listener.Take().getBody() == "checked");
}

void Pulls() {
  const MQMessageQueue queue = SendBody("first").getMessageQueue();
  auto consumer = Configured<DefaultMQPullConsumer>();
  THROWS(consumer.pull(queue, "*", 0, 1), "not running");
  consumer.setLogPath(topic);
  consumer.start();
  std::vector<MQMessageQueue> queues;
  consumer.fetchSubscribeMessageQueues(topic, queues);
  REQUIRE(queues.size() == 4 && queues[0] == queue);
  consumer.fetchSubscribeMessageQueues("Absent", queues);
  REQUIRE(queues.empty());
  const PullResult found = consumer.pullBlockIfNotFound(queue, "tag || other", 0, 32);
  REQUIRE(found.pullStatus == FOUND && found.nextBeginOffset == 1 &&
          found.msgFoundList.at(0).getBody() == "first");
  REQUIRE(consumer.pull(queue, "other", 0, 1).pullStatus == NO_MATCHED_MSG);
  REQUIRE(consumer.pull(queue, "", 1, 1).pullStatus == NO_NEW_MSG);
  THROWS(consumer.pull(queue, "*", -1, 1), "offset");
  const MQMessageQueue absent(topic, "absent", 0);
  const PullResult failed = consumer.pull(absent, "*", 5, 1);
  REQUIRE(failed.pullStatus == BROKER_TIMEOUT && failed.nextBeginOffset == 5);
  REQUIRE(consumer.fetchConsumeOffset(absent, true) == -2);

  consumer.updateConsumeOffset(queue, 1);
  REQUIRE(consumer.fetchConsumeOffset(queue, false) == 1);
  consumer.removeConsumeOffset(queue);
  REQUIRE(consumer.fetchConsumeOffset(queue, false) == 0);
  consumer.updateConsumeOffset(queue, 1);
  consumer.persistConsumerOffset4PullConsumer(queue);
  consumer.updateConsumeOffset(queue, 0);
  REQUIRE(consumer.fetchConsumeOffset(queue, true) == 1);
}

struct PullEvents : PullCallback, Inbox<std::string> {
  void onSuccess(MQMessageQueue&, PullResult& result, bool) override { Put(EnumStrings[result.pullStatus]); }
  void onException(MQException& error) override { Put(error.what()); }
};

void AsyncPulls() {
  auto producer = StartedProducer();  // Keeps the shared connection open after the consumer's shutdown.
  PullEvents parked, immediate;
  auto consumer = Configured<DefaultMQPullConsumer>();
  consumer.start();
  std::vector<MQMessageQueue> queues;
  consumer.fetchSubscribeMessageQueues(topic, queues);
  consumer.pullBlockIfNotFound(queues.at(0), "*", 0, 1, &parked);
  consumer.pull(queues[0], "*", 0, 1, &immediate);
  REQUIRE(immediate.Take() == "NO_NEW_MSG");
  SendBody("first");
  REQUIRE(parked.Take() == "FOUND");
  consumer.pullBlockIfNotFound(queues[0], "*", 1, 1, &parked);
  consumer.pull(queues[0], "*", 1, 1);
  consumer.shutdown();
  REQUIRE(parked.Take(0) == "the consumer was shut down");
}

void InNamespace() {
  auto producer = Configured<DefaultMQProducer>();
  producer.setNameSpace("MQ_INST_7");
  producer.setSendMsgTimeout(30000);
  producer.start();
  MQMessage message(topic, "body");
  const int id = producer.send(message).getMessageQueue().getQueueId();
  auto consumer = Configured<DefaultMQPullConsumer>();
  consumer.setNameSpace("MQ_INST_7");
  consumer.start();
  std::vector<MQMessageQueue> queues;
  consumer.fetchSubscribeMessageQueues(topic, queues);
  REQUIRE(queues.at(id).getTopic() == "MQ_INST_7%" + topic);
  REQUIRE(consumer.pullBlockIfNotFound(queues[id], "*", 0, 1).msgFoundList.at(0).getTopic() == topic);
}

void AmbiguousNames() {
  Recorder<> listener;
  auto consumer = ConsumerFor(listener);
  consumer.setNameSpace("order");
  consumer.setGroupName("order_group");
  THROWS(consumer.start(), "write 'order%order_group'");
  consumer.setGroupName("order%order_group");
  consumer.start();
  THROWS(consumer.subscribe("order_paid", "*"), "contains the namespace");
  consumer.shutdown();
  consumer.subscribe("order_paid", "*");
  THROWS(consumer.start(), "contains the namespace");
  auto producer = Configured<DefaultMQProducer>();
  producer.setNameSpace("order");
  producer.start();
  MQMessage message("new_order", "body");
  THROWS(producer.send(message), "contains the namespace");
}

void LogOff() {
  auto producer = Configured<DefaultMQProducer>();
  producer.setLogPath("/dev/null/logs");
  THROWS(producer.start(), "/dev/null");
  producer.setLogLevel(eLOG_LEVEL_FATAL);
  producer.start();
}

void FailureWithoutCallback() {
  FILE* log = std::tmpfile();
  const int saved = dup(STDERR_FILENO);
  dup2(fileno(log), STDERR_FILENO);
  auto producer = StartedProducer();
  producer.setSendMsgTimeout(100);
  MQMessage message(topic, "body");
  producer.send(message, MQMessageQueue(topic, "absent", 0), nullptr);
  producer.shutdown();
  dup2(saved, STDERR_FILENO);
  char text[4096] = {};
  REQUIRE(pread(fileno(log), text, sizeof(text) - 1, 0) > 0 && strstr(text, "without a callback failed"));
}

// Shuts its client down, and checks that a shutdown on another thread does not return meanwhile.
template <class Client>
struct Quitter : MessageListenerConcurrently, SendCallback, PullCallback, Inbox<bool> {
  ConsumeStatus consumeMessage(const std::vector<MQMessageExt>&) override {
    Quit();
    return CONSUME_SUCCESS;
  }
  void onSuccess(SendResult&) override { Quit(); }
  void onSuccess(MQMessageQueue&, PullResult&, bool) override { Quit(); }
  void onException(MQException&) override { Quit(); }
  void Quit() {
    client.shutdown();
    Put(true);
    REQUIRE(returned.wait_for(std::chrono::milliseconds(200)) == std::future_status::timeout);
    client.shutdown();
    finished = true;
  }
  void ExpectShutdownWaits() {
    Take();
    std::thread other([this] {
      client.shutdown();
      REQUIRE(finished);
    });
    client.shutdown();
    outside_shutdown.set_value();
    REQUIRE(finished);
    other.join();
  }
  std::promise<void> outside_shutdown;
  std::future<void> returned = outside_shutdown.get_future();
  std::atomic<bool> finished{false};
  Client client = Configured<Client>();
};

void RepeatedShutdown() {
  const MQMessageQueue queue = SendBody("first").getMessageQueue();
  Quitter<DefaultMQPushConsumer> push;
  push.client.subscribe(topic, "*");
  push.client.registerMessageListener(&push);
  push.client.start();
  push.ExpectShutdownWaits();
  Quitter<DefaultMQPullConsumer> pull;
  pull.client.start();
  pull.client.pull(queue, "*", 0, 1, &pull);
  pull.ExpectShutdownWaits();
  Quitter<DefaultMQProducer> sender;
  sender.client.start();
  MQMessage message(topic, "body");
  sender.client.send(message, &sender);
  sender.ExpectShutdownWaits();
}

// The broker answers like Apache's SYNC_MASTER without a slave, and creates no topics.
void WithoutSlave() {
  MQMessage message(topic, "body");
  THROWS(StartedProducer().send(message),
         "did not replicate the message in time (the message may have been stored)");
  REQUIRE(SendBody("body").getSendStatus() == SEND_SLAVE_NOT_AVAILABLE);
  auto producer = StartedProducer();
  producer.setSendMsgTimeout(INT_MAX);
  message.setTopic("Absent");
  THROWS(producer.send(message), "does not exist");
}

// Apache's library has sent each number below 8 to the queue that it selects, on two brokers.
void SameQueues() {
  auto consumer = Configured<DefaultMQPullConsumer>();
  consumer.start();
  for (size_t number = 0; number < 8; ++number) {
    const PullResult oldest =
        consumer.pullBlockIfNotFound(SendBody("ours", number).getMessageQueue(), "*", 0, 1);
    REQUIRE(oldest.msgFoundList.at(0).getBody() == std::to_string(number));
  }
}

int RunCase(const Arg_helper& words) {
  std::map<std::string, void (*)()> cases = {{"values", Values},
                                             {"misuse", Misuse},
                                             {"empty-values-and-tuning", EmptyValuesAndTuning},
                                             {"retry-and-forward", RetryAndForward},
                                             {"send-forms", SendForms},
                                             {"callbacks", Callbacks},
                                             {"outage", Outage},
                                             {"orderly", Orderly},
                                             {"broadcasting", Broadcasting},
                                             {"transactions", Transactions},
                                             {"pulls", Pulls},
                                             {"ambiguous-names", AmbiguousNames},
                                             {"log-off", LogOff},
                                             {"failure-without-callback", FailureWithoutCallback},
                                             {"repeated-shutdown", RepeatedShutdown},
                                             {"async-pulls", AsyncPulls},
                                             {"namespace", InNamespace}};
  if (words.is_enable_option("--list")) {
    for (const auto& entry : cases) std::puts(entry.first.c_str());
    return 0;
  }
  // These cases are not listed, because they need preparation.
  cases.insert({{"without-slave", WithoutSlave},
                {"resume-broadcasting", ResumeBroadcasting},
                {"same-queues", SameQueues}});
  namesrv = words.get_option(2);
  topic = words.get_option(3);
  cases.at(words.get_option(1))();
  return 0;
}

}  // namespace
}  // namespace rocketmq

int main(int argc, char** argv) { return rocketmq::RunCase({argc, argv}); }
