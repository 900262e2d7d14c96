// SPDX-License-Identifier: Apache-2.0
// Tests librocketmq from C. usage: c_api_cases CASE NAMESRV TOPIC
#define _GNU_SOURCE
#include <dirent.h>
#include <netdb.h>
#include <pthread.h>
#include <unistd.h>

#include <dlfcn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "test/client/c/cases.h"

const char* namesrv;
const char* topic;

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t changed = PTHREAD_COND_INITIALIZER;
static int received, succeeded, failed;

void Check(int holds, const char* condition, const char* file, int line) {
  if (holds) return;
  fprintf(stderr, "%s:%d: %s\nlatest error: %s\n", file, line, condition, GetLatestErrorMessage());
  _exit(1);
}

int LatestErrorHas(const char* text) { return strstr(GetLatestErrorMessage(), text) != NULL; }

static int Equal(const char* a, const char* b) { return strcmp(a, b) == 0; }

int Add(int* counter) {
  pthread_mutex_lock(&mutex);
  const int value = ++*counter;
  pthread_cond_broadcast(&changed);
  pthread_mutex_unlock(&mutex);
  return value;
}

void Await(const int* counter, int value) {
  const struct timespec deadline = {time(NULL) + 60, 0};
  pthread_mutex_lock(&mutex);
  while (*counter < value) CHECK(pthread_cond_timedwait(&changed, &mutex, &deadline) == 0);
  pthread_mutex_unlock(&mutex);
}

CProducer* StartedProducer(void) {
  CProducer* producer = CreateProducer(topic);
  CHECK(SetProducerNameServerAddress(producer, namesrv) == OK && StartProducer(producer) == OK);
  CHECK(SetProducerSendMsgTimeout(producer, 30000) == OK);
  return producer;
}

CMessage* NewMessage(const char* body) {
  CMessage* message = CreateMessage(topic);
  CHECK(SetMessageBody(message, body) == OK);
  return message;
}

int SelectByArgument(int count, CMessage* message, void* argument) {
  CHECK(count == 4 && message != NULL);
  return *(int*)argument;
}

void SendToFirstQueue(CProducer* producer, const char* body, const char* tag) {
  CMessage* message = NewMessage(body);
  if (tag != NULL) SetMessageTags(message, tag);
  int queue = 0;
  CSendResult result;
  CHECK(SendMessageOrderly(producer, message, SelectByArgument, &queue, 0, &result) == OK);
  DestroyMessage(message);
}

CPushConsumer* NewConsumer(MessageCallBack callback) {
  CPushConsumer* consumer = CreatePushConsumer(topic);
  CHECK(SetPushConsumerNameServerAddress(consumer, namesrv) == OK && Subscribe(consumer, topic, "*") == OK);
  CHECK(RegisterMessageCallback(consumer, callback) == OK);
  return consumer;
}

static int Count(CPushConsumer* consumer, CMessageExt* message) {
  CHECK(consumer != NULL && Equal(GetMessageTopic(message), topic));
  Add(&received);
  return E_CONSUME_SUCCESS;
}

// ---- Every kind of send reaches a concurrent consumer.

static char large_body[20000];
static CSendResult large_result;
static int large_seen;

static int CheckSent(CPushConsumer* consumer, CMessageExt* message) {
  const char* body = GetMessageBody(message);
  if (Equal(body, "queue 2")) CHECK(GetMessageQueueId(message) == 2);
  if (Equal(GetMessageId(message), large_result.msgId)) {
    CHECK(GetMessageBodyLength(message) == sizeof(large_body) &&
          memcmp(body, large_body, sizeof(large_body)) == 0);
    CHECK(Equal(GetMessageTags(message), "paid") && Equal(GetMessageKeys(message), "a b"));
    CHECK(Equal(GetMessageProperty(message, "colour"), "red") &&
          Equal(GetMessageProperty(message, "none"), ""));
    CHECK(GetMessageQueueOffset(message) == large_result.offset && GetMessageReconsumeTimes(message) == 0);
    CHECK(GetMessageStoreSize(message) > 100 && GetMessageStoreSize(message) < 2000);  // It was compressed.
    CHECK(llabs(GetMessageBornTimestamp(message) / 1000 - time(NULL)) < 600);
    CHECK(GetMessageStoreTimestamp(message) >= GetMessageBornTimestamp(message));
    CHECK(strstr(GetMessageStoreHost(message), "127.0.0.1:") &&
          strstr(GetMessageBornHost(message), "127.0.0.1:"));
    Add(&large_seen);
  }
  return Count(consumer, message);
}

static void OnSuccess(CSendResult result) {
  CHECK(result.sendStatus == E_SEND_OK && strlen(result.msgId) >= 32);
  Add(&succeeded);
}

static void OnFailure(CMQException error) {
  CHECK(Equal(error.type, "kInvalidArgument") && error.error == -1 && strstr(error.msg, "properties"));
  Add(&failed);
}

static void OnSuccessWithMessage(CSendResult result, CMessage* message, void* argument) {
  CHECK(argument == &succeeded && DestroyMessage(message) == OK);
  OnSuccess(result);
}

static void OnFailureWithMessage(CMQException error, CMessage* message, void* argument) {
  CHECK(argument == &failed && DestroyMessage(message) == OK);
  OnFailure(error);
}

static void Sends(void) {
  CProducer* producer = StartedProducer();
  CMessage* message = CreateMessage(topic);
  for (size_t i = 0; i < sizeof(large_body); ++i) large_body[i] = (char)(i % 7);
  SetByteMessageBody(message, large_body, sizeof(large_body));
  SetMessageTags(message, "paid");
  SetMessageKeys(message, "a  b");
  SetMessageProperty(message, "colour", "red");
  CHECK(SendMessageSync(producer, message, &large_result) == OK && large_result.sendStatus == E_SEND_OK);

  SetMessageBody(message, "any queue");
  CBatchMessage* batch = CreateBatchMessage();
  CHECK(DestroyBatchMessage(CreateBatchMessage("an ignored topic")) == OK);
  for (int i = 0; i < 20; ++i) CHECK(AddMessage(batch, message) == OK);
  CSendResult result;
  CHECK(SendBatchMessage(producer, batch, &result) == OK && DestroyBatchMessage(batch) == OK);
  CHECK((strlen(result.msgId) + 1) % (strlen(large_result.msgId) + 1) == 0);  // Only whole ids.
  CHECK(SendMessageOneway(producer, message) == OK);
  CHECK(SendMessageAsync(producer, message, OnSuccess, OnFailure) == OK);
  CHECK(SendAsync(producer, NewMessage("x"), OnSuccessWithMessage, OnFailureWithMessage, &succeeded) == OK);
  CMessage* invalid = NewMessage("");
  CHECK_FAILS(SendMessageAsync(producer, invalid, OnSuccess, OnFailure) == PRODUCER_SEND_ASYNC_FAILED,
              "body");
  static char long_value[40000];
  memset(long_value, 'x', sizeof(long_value) - 1);
  CHECK(SetMessageBody(invalid, "x") == OK && SetMessageProperty(invalid, "long", long_value) == OK);
  CHECK(SendAsync(producer, invalid, OnSuccessWithMessage, OnFailureWithMessage, &failed) == OK);

  SetMessageBody(message, "queue 2");
  int queue = 2;
  CHECK(SendMessageOrderly(producer, message, SelectByArgument, &queue, 0, &result) == OK);
  CHECK(SendMessageOnewayOrderly(producer, message, SelectByArgument, &queue) == OK);
  CHECK(SendMessageOrderlyAsync(producer, message, SelectByArgument, &queue, OnSuccess, OnFailure) == OK);
  DestroyMessage(message);
  CHECK(ShutdownProducer(producer) == OK && succeeded == 3 && failed == 1);
  DestroyProducer(producer);

  CPushConsumer* consumer = NewConsumer(CheckSent);
  CHECK(SetPushConsumerMessageBatchMaxSize(consumer, 8) == OK && StartPushConsumer(consumer) == OK);
  Await(&received, 27);
  CHECK(DestroyPushConsumer(consumer) == OK && received == 27 && large_seen == 1);
}

// A selector sees the queues that the broker creates on the first send.
static void NewTopic(void) {
  static char name[128];
  snprintf(name, sizeof(name), "%s-new", topic);
  topic = name;
  CProducer* producer = StartedProducer();
  SendToFirstQueue(producer, "first", NULL);
  DestroyProducer(producer);
}

// ---- Transactions

static CProducer* transaction_producer;
static char open_id[MAX_MESSAGE_ID_LENGTH];
static int checked;

static CTransactionStatus Execute(CProducer* producer, CMessage* message, void* argument) {
  CHECK(producer == transaction_producer && argument == &received);
  if (Equal(GetOriginMessageBody(message), "commit")) return E_COMMIT_TRANSACTION;
  if (Equal(GetOriginMessageBody(message), "rollback")) return E_ROLLBACK_TRANSACTION;
  pthread_mutex_lock(&mutex);
  strcpy(open_id, GetMessageId((CMessageExt*)message));
  pthread_mutex_unlock(&mutex);
  return E_UNKNOWN_TRANSACTION;
}

static CTransactionStatus CheckTransaction(CProducer* producer, CMessageExt* message, void* argument) {
  CHECK(producer == transaction_producer && argument == &checked);
  pthread_mutex_lock(&mutex);
  const int open = Equal(GetMessageId(message), open_id);
  pthread_mutex_unlock(&mutex);
  if (!open) return E_UNKNOWN_TRANSACTION;
  Add(&checked);
  return E_COMMIT_TRANSACTION;
}

static int CheckCommitted(CPushConsumer* consumer, CMessageExt* message) {
  CHECK(!Equal(GetMessageBody(message), "rollback"));
  if (Equal(GetMessageBody(message), "commit")) Add(&succeeded);
  if (Equal(GetMessageBody(message), "open")) {
    CHECK(GetMessagePreparedTransactionOffset(message) > 0);
    CHECK(GetMessagePreparedTransactionOffset(message) < GetMessageCommitLogOffset(message));
    Count(consumer, message);
  }
  return E_CONSUME_SUCCESS;
}

static void Transactions(void) {
  CProducer* producer = transaction_producer = CreateTransactionProducer(topic, CheckTransaction, &checked);
  SetProducerSendMsgTimeout(producer, 30000);
  CHECK(SetProducerNameServerAddress(producer, namesrv) == OK && StartProducer(producer) == OK);
  CMessage* message = NewMessage("plain");
  CSendResult result;
  CHECK_FAILS(SendMessageSync(producer, message, &result) == PRODUCER_SEND_SYNC_FAILED, "only transactions");
  const char* bodies[] = {"rollback", "commit", "open"};
  for (int i = 0; i < 3; ++i) {
    SetMessageBody(message, bodies[i]);
    CHECK(SendMessageTransaction(producer, message, Execute, &received, &result) == OK);
  }
  CHECK(Equal(result.msgId, open_id));
  CPushConsumer* consumer = NewConsumer(CheckCommitted);
  CHECK(StartPushConsumer(consumer) == OK);
  Await(&checked, 1);
  Await(&succeeded, 1);
  Await(&received, 1);
  DestroyPushConsumer(consumer);
  DestroyProducer(producer);
  DestroyMessage(message);
}

// ---- Consumers

static int FailOnce(CPushConsumer* consumer, CMessageExt* message) {
  return GetMessageReconsumeTimes(message) == 0 ? E_RECONSUME_LATER : Count(consumer, message);
}

static void Retry(void) {
  CProducer* producer = StartedProducer();
  SendToFirstQueue(producer, "body", NULL);
  CPushConsumer* consumer = NewConsumer(FailOnce);
  CHECK(StartPushConsumer(consumer) == OK);
  Await(&received, 1);
  DestroyPushConsumer(consumer);
  DestroyProducer(producer);
}

// A concurrent consumer would continue after the failure, and deliver the message again later.
static int CheckOrder(CPushConsumer* consumer, CMessageExt* message) {
  CHECK(atoi(GetMessageBody(message)) == received);
  return received == 3 && Add(&failed) == 1 ? E_RECONSUME_LATER : Count(consumer, message);
}

static void Orderly(void) {
  CProducer* producer = StartedProducer();
  for (char body[] = "0"; body[0] <= '9'; ++body[0]) SendToFirstQueue(producer, body, NULL);
  CPushConsumer* consumer = NewConsumer(Count);
  CHECK(RegisterMessageCallbackOrderly(consumer, CheckOrder) == OK && StartPushConsumer(consumer) == OK);
  CHECK_FAILS(RegisterMessageCallback(consumer, Count) == NOT_SUPPORT_NOW, "orderly");
  Await(&received, 10);
  CHECK(DestroyPushConsumer(consumer) == OK && failed == 2);
  DestroyProducer(producer);
}

static int CountFirstDelivery(CPushConsumer* consumer, CMessageExt* message) {
  CHECK(GetMessageReconsumeTimes(message) == 0 && Equal(GetMessageTags(message), "wanted"));
  return Count(consumer, message);
}

static int DestroyFromCallback(CPushConsumer* consumer, CMessageExt* message) {
  // Apache's broker handles pulls and commits on different threads, so the older offset in the last pull can
  // overwrite the commit of a shutdown.
  if (getenv("APACHE_BROKER") != NULL && Equal(GetMessageBody(message), "first")) return E_CONSUME_SUCCESS;
  CHECK(Equal(GetMessageBody(message), "last") && DestroyPushConsumer(consumer) == OK);
  Add(&succeeded);
  return E_CONSUME_SUCCESS;
}

static void ChangesWhileRunning(void) {
  CProducer* producer = StartedProducer();
  CPushConsumer* consumer = NewConsumer(Count);
  CHECK(Subscribe(consumer, topic, "wanted") == OK && StartPushConsumer(consumer) == OK);
  CHECK(UnregisterMessageCallback(consumer) == OK);
  SendToFirstQueue(producer, "skipped", "other");
  SendToFirstQueue(producer, "first", "wanted");
  CHECK(RegisterMessageCallback(consumer, CountFirstDelivery) == OK);
  Await(&received, 1);
  // The shutdown commits the offset, so the restarted consumer receives only the last message.
  CHECK(ShutdownPushConsumer(consumer) == OK && RegisterMessageCallback(consumer, DestroyFromCallback) == OK);
  CHECK(StartPushConsumer(consumer) == OK);
  SendToFirstQueue(producer, "last", "wanted");
  Await(&succeeded, 1);
  DestroyProducer(producer);
}

static int CountAfterRestart(CPushConsumer* consumer, CMessageExt* message) {
  CHECK(Equal(GetMessageBody(message), "while stopped"));
  return Count(consumer, message);
}

// Two members with the same instance name each receive every message, and resume from their own offset files.
static void Broadcast(void) {
  CProducer* producer = StartedProducer();
  CPushConsumer* consumers[2];
  for (int i = 0; i < 2; ++i) {
    consumers[i] = NewConsumer(Count);
    SetPushConsumerInstanceName(consumers[i], "shared");
    CHECK(SetPushConsumerMessageModel(consumers[i], BROADCASTING) == OK &&
          StartPushConsumer(consumers[i]) == OK);
  }
  SendToFirstQueue(producer, "while running", NULL);
  Await(&received, 2);
  for (int i = 0; i < 2; ++i) CHECK(ShutdownPushConsumer(consumers[i]) == OK);
  SendToFirstQueue(producer, "while stopped", NULL);
  for (int i = 0; i < 2; ++i) {
    CHECK(RegisterMessageCallback(consumers[i], CountAfterRestart) == OK &&
          StartPushConsumer(consumers[i]) == OK);
  }
  Await(&received, 4);
  for (int i = 0; i < 2; ++i) DestroyPushConsumer(consumers[i]);
  DestroyProducer(producer);
}

// Waits until the queue has `count` messages, which the broker indexes shortly after it has responded to the
// send. The driver's timeout bounds the loop.
static CPullResult PullAll(CPullConsumer* consumer, const CMessageQueue* queue, int count) {
  for (;;) {
    const CPullResult result = Pull(consumer, queue, "*", 0, 32);
    CHECK(result.pullStatus != E_BROKER_TIMEOUT);
    if (result.size == count) return result;
    ReleasePullResult(result);
  }
}

static void PullQueues(void) {
  CProducer* producer = StartedProducer();
  memset(large_body, 'x', sizeof(large_body) - 1);
  SendToFirstQueue(producer, large_body, "Aa");
  SendToFirstQueue(producer, "same tag hash", "BB");
  SendToFirstQueue(producer, "no tag", NULL);
  DestroyProducer(producer);
  CPullConsumer* consumer = CreatePullConsumer(topic);
  CHECK(SetPullConsumerNameServerAddress(consumer, namesrv) == OK && StartPullConsumer(consumer) == OK);
  CMessageQueue* queues;
  int count = 1;
  CHECK_FAILS(
      FetchSubscriptionMessageQueues(consumer, "Missing", &queues, &count) == PULLCONSUMER_FETCH_MQ_FAILED,
      "Missing");
  CHECK(queues == NULL && count == 0);
  CHECK(FetchSubscriptionMessageQueues(consumer, topic, &queues, &count) == OK && count == 4);
  CHECK(Equal(queues[3].topic, topic) && Equal(queues[3].brokerName, "broker-a") && queues[3].queueId == 3);

  const CPullResult all = PullAll(consumer, queues, 3);
  CHECK(all.pullStatus == E_FOUND && all.nextBeginOffset == 3 && all.minOffset == 0 && all.maxOffset == 3);
  CPullResult some = Pull(consumer, queues, "BB", 0, 32);
  CHECK(some.size == 1 && GetMessageQueueOffset(some.msgFoundList[0]) == 1 && ReleasePullResult(some) == OK);
  some = Pull(consumer, queues, "", 1, 1);
  CHECK(some.size == 1 && some.nextBeginOffset == 2 && ReleasePullResult(some) == OK);
  some = Pull(consumer, queues, "Aa", 1, 32);
  CHECK(some.pullStatus == E_NO_MATCHED_MSG && some.nextBeginOffset == 3 && some.size == 0);
  CHECK(Pull(consumer, queues, "*", 3, 32).pullStatus == E_NO_NEW_MSG);
  CHECK(Pull(consumer, queues, "*", 99, 32).pullStatus == E_OFFSET_ILLEGAL);
  CHECK_FAILS(Pull(consumer, queues, "*", -1, 32).pullStatus == E_BROKER_TIMEOUT, "offset is -1");
  memset(queues[1].brokerName, 'x', sizeof(queues[1].brokerName));
  CHECK_FAILS(Pull(consumer, &queues[1], "*", 0, 32).pullStatus == E_BROKER_TIMEOUT, "no readable queue");
  CHECK(ReleaseSubscriptionMessageQueue(queues) == OK && DestroyPullConsumer(consumer) == OK);
  CHECK(Equal(GetMessageBody(all.msgFoundList[0]), large_body) &&
        Equal(GetMessageTopic(all.msgFoundList[2]), topic));
  CHECK(ReleasePullResult(all) == OK);
}

// Resolves the host name of the case `namespace`. This definition takes precedence over the C library's.
int getaddrinfo(const char* host, const char* service, const struct addrinfo* hints,
                struct addrinfo** found) {
  int (*next)(const char*, const char*, const struct addrinfo*, struct addrinfo**);
  *(void**)&next = dlsym(RTLD_NEXT, "getaddrinfo");
  return next(host != NULL && Equal(host, "MQ_INST_7.invalid") ? "127.0.0.1" : host, service, hints, found);
}

// The driver has created the topic `MQ_INST_7%` followed by the case's topic.
static void NamespaceInAddress(void) {
  const char* plain_address = namesrv;
  char address[64], qualified[128];
  snprintf(address, sizeof(address), "http://%s%s", "MQ_INST_7.invalid", strchr(namesrv, ':'));
  snprintf(qualified, sizeof(qualified), "MQ_INST_7%%%s", topic);
  namesrv = address;
  CProducer* producer = StartedProducer();
  SendToFirstQueue(producer, "body", NULL);
  CPushConsumer* push = NewConsumer(Count);
  CHECK(StartPushConsumer(push) == OK);
  Await(&received, 1);
  for (int inside = 0; inside < 2; ++inside) {
    const char* name = inside ? topic : qualified;
    CPullConsumer* pull = CreatePullConsumer(topic);
    CHECK(SetPullConsumerNameServerAddress(pull, inside ? address : plain_address) == OK &&
          StartPullConsumer(pull) == OK);
    CMessageQueue* queues;
    int count;
    CHECK(FetchSubscriptionMessageQueues(pull, name, &queues, &count) == OK && Equal(queues[0].topic, name));
    const CPullResult result = PullAll(pull, queues, 1);
    CHECK(Equal(GetMessageTopic(result.msgFoundList[0]), name));
    ReleasePullResult(result);
    ReleaseSubscriptionMessageQueue(queues);
    DestroyPullConsumer(pull);
  }
  DestroyPushConsumer(push);
  DestroyProducer(producer);
}

// ---- The process

static int CountEntries(const char* path) {
  DIR* directory = opendir(path);
  int count = 0;
  while (readdir(directory) != NULL) ++count;
  closedir(directory);
  return count;
}

// The Python binding shuts its clients down but never destroys them.
static void ShutdownReleases(void) {
  const int threads = CountEntries("/proc/self/task"), descriptors = CountEntries("/proc/self/fd");
  CProducer* producer = StartedProducer();
  CPushConsumer* consumer = NewConsumer(Count);
  CHECK(SetPushConsumerLogLevel(consumer, E_LOG_LEVEL_DEBUG) == OK && StartPushConsumer(consumer) == OK);
  SendToFirstQueue(producer, "body", NULL);
  Await(&received, 1);
  CHECK(ShutdownPushConsumer(consumer) == OK && ShutdownProducer(producer) == OK);
  // A thread stays listed for a moment after it has been joined. The driver's timeout bounds the loop.
  while (CountEntries("/proc/self/task") != threads) sched_yield();
  CHECK(CountEntries("/proc/self/fd") == descriptors);
  DestroyPushConsumer(consumer);
  DestroyProducer(producer);
}

static CProducer* volatile shared_producer;

static int ExitThread(int count, CMessage* message, void* argument) {
  CHECK(count > 0 && message != NULL);
  pthread_exit(argument);
}

static void* SendAndExit(void* message) {
  SendMessageOnewayOrderly(shared_producer, message, ExitThread, message);
  return NULL;
}

static int ExitOnce(CPushConsumer* consumer, CMessageExt* message) {
  if (Add(&failed) == 1) pthread_exit(NULL);
  return Count(consumer, message);
}

static void ThreadExit(void) {
  CProducer* producer = shared_producer = StartedProducer();
  CMessage* message = NewMessage("body");
  pthread_t thread;
  void* value = NULL;
  CHECK(pthread_create(&thread, NULL, SendAndExit, message) == 0 && pthread_join(thread, &value) == 0);
  CHECK(value == message);
  SendToFirstQueue(producer, "body", NULL);
  CPushConsumer* consumer = NewConsumer(ExitOnce);
  CHECK(StartPushConsumer(consumer) == OK);
  Await(&received, 1);
  DestroyPushConsumer(consumer);
  DestroyMessage(message);
  DestroyProducer(producer);
}

static CPushConsumer* volatile abandoned;

static int Forward(CPushConsumer* consumer, CMessageExt* message) {
  SendToFirstQueue(shared_producer, "again", NULL);
  return Count(consumer, message);
}

// Every message causes another, so the clients are busy when main() returns.
static void ExitWithoutShutdown(void) {
  shared_producer = StartedProducer();
  abandoned = NewConsumer(Forward);
  CHECK(StartPushConsumer(abandoned) == OK);
  for (int i = 0; i < 4; ++i) SendToFirstQueue(shared_producer, "first", NULL);
  Await(&received, 20);
}

// The driver provides the two files, for a server whose certificate only the first one trusts.
static void Tls(void) {
  const char* files[] = {"trusting.properties", "distrusting.properties"};
  CMessage* message = NewMessage("body");
  for (int i = 0; i < 2; ++i) {
    CProducer* producer = CreateProducer(topic);
    SetProducerNameServerAddress(producer, namesrv);
    SetProducerSendMsgTimeout(producer, i == 0 ? 30000 : 3000);
    CHECK(SetProducerSsl(producer, 1) == OK && SetProducerSslPropertyFile(producer, files[i]) == OK);
    CHECK(StartProducer(producer) == OK);
    CSendResult result;
    const int status = SendMessageSync(producer, message, &result);
    CHECK(i == 0 ? status == OK : status == PRODUCER_SEND_SYNC_FAILED && LatestErrorHas("certificate"));
    DestroyProducer(producer);
  }
  DestroyMessage(message);
}

int main(int argc, char** argv) {
  static const struct {
    const char* name;
    void (*run)(void);
  } cases[] = {
      {"null-arguments", NullArguments},
      {"invalid-arguments", InvalidArguments},
      {"failing-starts", FailingStarts},
      {"messages", Messages},
      {"exceptions", Exceptions},
      {"sharding-keys", ShardingKeys},
      {"sends", Sends},
      {"new-topic", NewTopic},
      {"transactions", Transactions},
      {"retry", Retry},
      {"orderly", Orderly},
      {"changes-while-running", ChangesWhileRunning},
      {"broadcast", Broadcast},
      {"pull", PullQueues},
      {"namespace", NamespaceInAddress},
      {"shutdown-releases", ShutdownReleases},
      {"thread-exit", ThreadExit},
      {"exit-without-shutdown", ExitWithoutShutdown},
      {"tls", Tls},
  };
  for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); ++i) {
    if (argc == 2 && Equal(argv[1], "--list")) puts(cases[i].name);
    if (argc != 4 || !Equal(argv[1], cases[i].name)) continue;
    namesrv = argv[2];
    topic = argv[3];
    cases[i].run();
    return 0;
  }
  return argc == 2 ? 0 : 2;
}
