// SPDX-License-Identifier: Apache-2.0
// The binary layout, and the cases that need no broker.
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include "test/client/c/cases.h"

// The values that programs built with the headers of rocketmq-client-cpp rely on, for LP64.
#define STATIC_CHECK(condition) extern char static_check[(condition) ? 1 : -1]
STATIC_CHECK(sizeof(CSendResult) == 272 && offsetof(CSendResult, msgId) == 4 &&
             offsetof(CSendResult, offset) == 264);
STATIC_CHECK(sizeof(CMQException) == 904 && offsetof(CMQException, line) == 4 &&
             offsetof(CMQException, file) == 8 && offsetof(CMQException, msg) == 264 &&
             offsetof(CMQException, type) == 776);
STATIC_CHECK(sizeof(CMessageQueue) == 772 && offsetof(CMessageQueue, brokerName) == 512 &&
             offsetof(CMessageQueue, queueId) == 768);
STATIC_CHECK(sizeof(CPullResult) == 56 && offsetof(CPullResult, nextBeginOffset) == 8 &&
             offsetof(CPullResult, minOffset) == 16 && offsetof(CPullResult, maxOffset) == 24 &&
             offsetof(CPullResult, msgFoundList) == 32 && offsetof(CPullResult, size) == 40 &&
             offsetof(CPullResult, pData) == 48);
STATIC_CHECK(sizeof(CStatus) == 4 && NULL_POINTER == 1 && PRODUCER_START_FAILED == 10 &&
             PRODUCER_SEND_SYNC_FAILED == 11 && PRODUCER_SEND_TRANSACTION_FAILED == 16 &&
             PUSHCONSUMER_START_FAILED == 20 && PULLCONSUMER_FETCH_MQ_FAILED == 31 && Not_Support == 500 &&
             NOT_SUPPORT_NOW == -1);
STATIC_CHECK(BROADCASTING == 0 && OPEN == 0 && E_LOG_LEVEL_FATAL == 1 && E_SEND_SLAVE_NOT_AVAILABLE == 3 &&
             E_RECONSUME_LATER == 1 && E_ROLLBACK_TRANSACTION == 1 && E_BROKER_TIMEOUT == 4);

// Exported, but not declared by the headers.
int SetProducerCompressMsgBodyOverHowmuch(CProducer* producer, int bytes);

#define REJECTS(function, arguments, result) \
  CHECK_FAILS(function arguments == (result) && LatestErrorHas(#function ": "), "must not be null")

static void NullMessages(void) {
  REJECTS(AddMessage, (NULL, NULL), NULL_POINTER);
  REJECTS(DestroyBatchMessage, (NULL), NULL_POINTER);
  REJECTS(DestroyMessage, (NULL), NULL_POINTER);
  REJECTS(SetMessageTopic, (NULL, "x"), NULL_POINTER);
  REJECTS(SetMessageTags, (NULL, "x"), NULL_POINTER);
  REJECTS(SetMessageKeys, (NULL, "x"), NULL_POINTER);
  REJECTS(SetMessageBody, (NULL, "x"), NULL_POINTER);
  REJECTS(SetByteMessageBody, (NULL, "x", 1), NULL_POINTER);
  REJECTS(SetMessageProperty, (NULL, "x", "x"), NULL_POINTER);
  REJECTS(SetDelayTimeLevel, (NULL, 1), NULL_POINTER);
  REJECTS(GetOriginMessageTopic, (NULL), NULL);
  REJECTS(GetOriginMessageTags, (NULL), NULL);
  REJECTS(GetOriginMessageKeys, (NULL), NULL);
  REJECTS(GetOriginMessageBody, (NULL), NULL);
  REJECTS(GetOriginMessageProperty, (NULL, "x"), NULL);
  REJECTS(GetOriginMessageBodyLength, (NULL), 0);
  REJECTS(GetOriginDelayTimeLevel, (NULL), NULL_POINTER);
  REJECTS(GetMessageTopic, (NULL), NULL);
  REJECTS(GetMessageTags, (NULL), NULL);
  REJECTS(GetMessageKeys, (NULL), NULL);
  REJECTS(GetMessageBody, (NULL), NULL);
  REJECTS(GetMessageBodyLength, (NULL), 0);
  REJECTS(GetMessageProperty, (NULL, "x"), NULL);
  REJECTS(GetMessageId, (NULL), NULL);
  REJECTS(GetMessageStoreHost, (NULL), NULL);
  REJECTS(GetMessageBornHost, (NULL), NULL);
  REJECTS(GetMessageDelayTimeLevel, (NULL), NULL_POINTER);
  REJECTS(GetMessageQueueId, (NULL), NULL_POINTER);
  REJECTS(GetMessageReconsumeTimes, (NULL), NULL_POINTER);
  REJECTS(GetMessageStoreSize, (NULL), NULL_POINTER);
  REJECTS(GetMessageBornTimestamp, (NULL), NULL_POINTER);
  REJECTS(GetMessageStoreTimestamp, (NULL), NULL_POINTER);
  REJECTS(GetMessageQueueOffset, (NULL), NULL_POINTER);
  REJECTS(GetMessageCommitLogOffset, (NULL), NULL_POINTER);
  REJECTS(GetMessagePreparedTransactionOffset, (NULL), NULL_POINTER);
}

static void NullProducers(void) {
  REJECTS(CreateProducer, (NULL), NULL);
  REJECTS(CreateOrderlyProducer, (NULL), NULL);
  REJECTS(CreateTransactionProducer, (NULL, NULL, NULL), NULL);
  REJECTS(StartProducer, (NULL), NULL_POINTER);
  REJECTS(ShutdownProducer, (NULL), NULL_POINTER);
  REJECTS(DestroyProducer, (NULL), NULL_POINTER);
  REJECTS(ShowProducerVersion, (NULL), NULL);
  REJECTS(SetProducerNameServerAddress, (NULL, "x"), NULL_POINTER);
  REJECTS(SetProducerNameServerDomain, (NULL, "x"), NULL_POINTER);
  REJECTS(SetProducerSessionCredentials, (NULL, "x", "x", "x"), NULL_POINTER);
  REJECTS(SetProducerSsl, (NULL, 1), NULL_POINTER);
  REJECTS(SetProducerSslPropertyFile, (NULL, "x"), NULL_POINTER);
  REJECTS(SetProducerLogPath, (NULL, "x"), NULL_POINTER);
  REJECTS(SetProducerLogFileNumAndSize, (NULL, 1, 1), NULL_POINTER);
  REJECTS(SetProducerLogLevel, (NULL, 1), NULL_POINTER);
  REJECTS(SetProducerInstanceName, (NULL, "x"), NULL_POINTER);
  REJECTS(SetProducerMessageTrace, (NULL, 1), NULL_POINTER);
  REJECTS(SetProducerGroupName, (NULL, "x"), NULL_POINTER);
  REJECTS(SetProducerSendMsgTimeout, (NULL, 1), NULL_POINTER);
  REJECTS(SetProducerCompressLevel, (NULL, 1), NULL_POINTER);
  REJECTS(SetProducerMaxMessageSize, (NULL, 1), NULL_POINTER);
  REJECTS(SendMessageSync, (NULL, NULL, NULL), NULL_POINTER);
  REJECTS(SendBatchMessage, (NULL, NULL, NULL), NULL_POINTER);
  REJECTS(SendMessageOneway, (NULL, NULL), NULL_POINTER);
  REJECTS(SendMessageOnewayOrderly, (NULL, NULL, NULL, NULL), NULL_POINTER);
  REJECTS(SendMessageOrderly, (NULL, NULL, NULL, NULL, 1, NULL), NULL_POINTER);
  REJECTS(SendMessageOrderlyByShardingKey, (NULL, NULL, "x", NULL), NULL_POINTER);
  REJECTS(SendMessageAsync, (NULL, NULL, NULL, NULL), NULL_POINTER);
  REJECTS(SendAsync, (NULL, NULL, NULL, NULL, NULL), NULL_POINTER);
  REJECTS(SendMessageOrderlyAsync, (NULL, NULL, NULL, NULL, NULL, NULL), NULL_POINTER);
  REJECTS(SendMessageTransaction, (NULL, NULL, NULL, NULL, NULL), NULL_POINTER);
  REJECTS(SetProducerCompressMsgBodyOverHowmuch, (NULL, 1), NULL_POINTER);
}

static void NullConsumers(void) {
  REJECTS(CreatePullConsumer, (NULL), NULL);
  REJECTS(StartPullConsumer, (NULL), NULL_POINTER);
  REJECTS(ShutdownPullConsumer, (NULL), NULL_POINTER);
  REJECTS(DestroyPullConsumer, (NULL), NULL_POINTER);
  REJECTS(FetchSubscriptionMessageQueues, (NULL, "x", NULL, NULL), NULL_POINTER);
  REJECTS(ReleaseSubscriptionMessageQueue, (NULL), NULL_POINTER);
  REJECTS(ShowPullConsumerVersion, (NULL), NULL);
  REJECTS(SetPullConsumerNameServerAddress, (NULL, "x"), NULL_POINTER);
  REJECTS(SetPullConsumerNameServerDomain, (NULL, "x"), NULL_POINTER);
  REJECTS(SetPullConsumerSessionCredentials, (NULL, "x", "x", "x"), NULL_POINTER);
  REJECTS(SetPullConsumerSsl, (NULL, 1), NULL_POINTER);
  REJECTS(SetPullConsumerSslPropertyFile, (NULL, "x"), NULL_POINTER);
  REJECTS(SetPullConsumerLogPath, (NULL, "x"), NULL_POINTER);
  REJECTS(SetPullConsumerLogFileNumAndSize, (NULL, 1, 1), NULL_POINTER);
  REJECTS(SetPullConsumerLogLevel, (NULL, 1), NULL_POINTER);
  REJECTS(SetPullConsumerGroupID, (NULL, "x"), NULL_POINTER);
  REJECTS(GetPullConsumerGroupID, (NULL), NULL);
  REJECTS(CreatePushConsumer, (NULL), NULL);
  REJECTS(StartPushConsumer, (NULL), NULL_POINTER);
  REJECTS(ShutdownPushConsumer, (NULL), NULL_POINTER);
  REJECTS(DestroyPushConsumer, (NULL), NULL_POINTER);
  REJECTS(Subscribe, (NULL, "x", "x"), NULL_POINTER);
  REJECTS(RegisterMessageCallback, (NULL, NULL), NULL_POINTER);
  REJECTS(RegisterMessageCallbackOrderly, (NULL, NULL), NULL_POINTER);
  REJECTS(UnregisterMessageCallback, (NULL), NULL_POINTER);
  REJECTS(UnregisterMessageCallbackOrderly, (NULL), NULL_POINTER);
  REJECTS(ShowPushConsumerVersion, (NULL), NULL);
  REJECTS(SetPushConsumerNameServerAddress, (NULL, "x"), NULL_POINTER);
  REJECTS(SetPushConsumerNameServerDomain, (NULL, "x"), NULL_POINTER);
  REJECTS(SetPushConsumerSessionCredentials, (NULL, "x", "x", "x"), NULL_POINTER);
  REJECTS(SetPushConsumerSsl, (NULL, 1), NULL_POINTER);
  REJECTS(SetPushConsumerSslPropertyFile, (NULL, "x"), NULL_POINTER);
  REJECTS(SetPushConsumerLogPath, (NULL, "x"), NULL_POINTER);
  REJECTS(SetPushConsumerLogFileNumAndSize, (NULL, 1, 1), NULL_POINTER);
  REJECTS(SetPushConsumerLogLevel, (NULL, 1), NULL_POINTER);
  REJECTS(SetPushConsumerInstanceName, (NULL, "x"), NULL_POINTER);
  REJECTS(SetPushConsumerMessageTrace, (NULL, 1), NULL_POINTER);
  REJECTS(SetPushConsumerGroupID, (NULL, "x"), NULL_POINTER);
  REJECTS(GetPushConsumerGroupID, (NULL), NULL);
  REJECTS(SetPushConsumerMessageModel, (NULL, 1), NULL_POINTER);
  REJECTS(SetPushConsumerThreadCount, (NULL, 1), NULL_POINTER);
  REJECTS(SetPushConsumerMessageBatchMaxSize, (NULL, 1), NULL_POINTER);
  REJECTS(SetPushConsumerMaxCacheMessageSize, (NULL, 1), NULL_POINTER);
  REJECTS(SetPushConsumerMaxCacheMessageSizeInMb, (NULL, 1), NULL_POINTER);
  const CPullResult result = Pull(NULL, NULL, "*", 7, 1);
  CHECK_FAILS(result.pullStatus == E_BROKER_TIMEOUT && result.size == 0 && result.nextBeginOffset == 7,
              "Pull: ");
  REJECTS(ReleasePullResult, (result), NULL_POINTER);
}

void NullArguments(void) {
  CHECK(strcmp(GetLatestErrorMessage(), "") == 0);
  NullMessages();
  NullProducers();
  NullConsumers();
  CProducer* producer = CreateProducer("group");
  CPushConsumer* consumer = CreatePushConsumer("group");
  CMessage* message = CreateMessage(NULL);
  CSendResult result;
  REJECTS(CreateTransactionProducer, ("group", NULL, NULL), NULL);
  REJECTS(SetMessageBody, (message, NULL), NULL_POINTER);
  REJECTS(SetMessageProperty, (message, "name", NULL), NULL_POINTER);
  REJECTS(GetOriginMessageProperty, (message, NULL), NULL);
  REJECTS(SetProducerNameServerAddress, (producer, NULL), NULL_POINTER);
  REJECTS(SetProducerSessionCredentials, (producer, "key", NULL, ""), NULL_POINTER);
  REJECTS(SendMessageSync, (producer, NULL, &result), NULL_POINTER);
  REJECTS(SendMessageSync, (producer, message, NULL), NULL_POINTER);
  REJECTS(SendMessageAsync, (producer, message, NULL, NULL), NULL_POINTER);
  REJECTS(SendMessageOrderly, (producer, message, NULL, &result, 0, &result), NULL_POINTER);
  REJECTS(SendMessageOrderlyByShardingKey, (producer, message, NULL, &result), NULL_POINTER);
  REJECTS(SendMessageTransaction, (producer, message, NULL, NULL, &result), NULL_POINTER);
  REJECTS(Subscribe, (consumer, "topic", NULL), NULL_POINTER);
  REJECTS(RegisterMessageCallback, (consumer, NULL), NULL_POINTER);
  // Success does not clear the text.
  CHECK_FAILS(
      DestroyMessage(message) == OK && DestroyProducer(producer) == OK && DestroyPushConsumer(consumer) == OK,
      "callback");
}

void InvalidArguments(void) {
  CMessage* message = NewMessage("body");
  CHECK_FAILS(SetByteMessageBody(message, "x", -1) == NULL_POINTER, "length is -1");
  CHECK_FAILS(SetMessageProperty(message, "", "x") == NULL_POINTER, "SetMessageProperty");
  CPushConsumer* consumer = CreatePushConsumer("group");
  CHECK(SetPushConsumerThreadCount(consumer, 0) == OK &&
        SetPushConsumerMessageBatchMaxSize(consumer, -1) == OK);
  CHECK(SetPushConsumerMaxCacheMessageSize(consumer, 100000) == OK);
  CHECK_FAILS(SetPushConsumerMaxCacheMessageSizeInMb(consumer, 0) == NULL_POINTER, "mebibytes is 0");
  CHECK_FAILS(SetPushConsumerMessageModel(consumer, (CMessageModel)9) == NULL_POINTER, "model is 9");
  CHECK_FAILS(SetPushConsumerMessageTrace(consumer, (CTraceModel)9) == NULL_POINTER, "trace is 9");
  CHECK_FAILS(SetPushConsumerLogLevel(consumer, (CLogLevel)0) == NULL_POINTER, "level is 0");
  CHECK(SetPushConsumerLogFileNumAndSize(consumer, 3, 104857600) == OK);
  CHECK_FAILS(Subscribe(consumer, "no topic", "*") == NULL_POINTER, "no topic");
  CHECK(SetPushConsumerGroupID(consumer, "other") == OK &&
        strcmp(GetPushConsumerGroupID(consumer), "other") == 0);
  CHECK(strncmp(ShowPushConsumerVersion(consumer), "OrbitMQ ", 8) == 0);
  DestroyPushConsumer(consumer);

  CProducer* producer = CreateProducer("group");
  CSendResult result;
  CHECK_FAILS(SendMessageSync(producer, message, &result) == PRODUCER_SEND_SYNC_FAILED, "not running");
  CHECK_FAILS(SetProducerSendMsgTimeout(producer, 0) == NULL_POINTER, "milliseconds is 0");
  CHECK(SetProducerMaxMessageSize(producer, 3) == OK &&
        SetProducerNameServerAddress(producer, namesrv) == OK);
  CHECK(StartProducer(producer) == OK && StartProducer(producer) == OK);
  CHECK_FAILS(SetProducerGroupName(producer, "other") == NOT_SUPPORT_NOW, "before starting");
  CHECK_FAILS(SetProducerSessionCredentials(producer, "a", "b", "") == NOT_SUPPORT_NOW, "before starting");
  CHECK(SetProducerGroupName(producer, "group") == OK && SetProducerCompressLevel(producer, 1) == OK);
  CHECK_FAILS(SendMessageSync(producer, message, &result) == PRODUCER_SEND_SYNC_FAILED, "body");
  CHECK(SetProducerMaxMessageSize(producer, 16 << 20) == OK);
  int queue = 4;
  CHECK_FAILS(SendMessageOrderly(producer, message, SelectByArgument, &queue, 1, &result) ==
                  PRODUCER_SEND_ORDERLY_FAILED,
              "result is 4; it must be 0..3");
  SetMessageProperty(message, "DELAY", "soon");
  CHECK_FAILS(SendMessageOneway(producer, message) == PRODUCER_SEND_ONEWAY_FAILED, "DELAY is 'soon'");
  SetMessageProperty(message, "DELAY", "");
  SetMessageProperty(message, "TIMER_DEL_UNIQKEY", "other");
  CHECK_FAILS(SendMessageSync(producer, message, &result) == PRODUCER_SEND_SYNC_FAILED, "recall");
  DestroyProducer(producer);
  DestroyMessage(message);
}

static int Accept(CPushConsumer* consumer, CMessageExt* message) {
  return consumer == NULL || message == NULL;
}

// `text` must be in the error of the start, after which the producer is destroyed.
static void CheckStartFails(CProducer* producer, const char* text) {
  CHECK_FAILS(StartProducer(producer) == PRODUCER_START_FAILED, text);
  CHECK(ShutdownProducer(producer) == OK && DestroyProducer(producer) == OK);
}

static CProducer* NewProducer(const char* group) {
  CProducer* producer = CreateProducer(group);
  SetProducerNameServerAddress(producer, namesrv);
  return producer;
}

static CTransactionStatus NeverKnows(CProducer* producer, CMessageExt* message, void* argument) {
  (void)producer, (void)message, (void)argument;
  return E_UNKNOWN_TRANSACTION;
}

void FailingStarts(void) {
  CheckStartFails(CreateProducer("group"), "no NameServer address");
  CProducer* producer = CreateTransactionProducer("no group", NeverKnows, NULL);
  SetProducerNameServerAddress(producer, namesrv);
  CheckStartFails(producer, "no group");
  producer = NewProducer("group");
  CHECK(SetProducerSessionCredentials(producer, "access", "", "ALIYUN") == OK);
  CheckStartFails(producer, "secret key is missing");
  producer = CreateProducer("group");
  CHECK(SetProducerNameServerDomain(producer, "http://example.org/nsaddr") == OK);
  CheckStartFails(producer, "HTTP");
  producer = NewProducer("group");
  CHECK(SetProducerCompressLevel(producer, 10) == OK);
  CheckStartFails(producer, "compression_level");
  producer = NewProducer("group");
  CHECK(SetProducerSsl(producer, 1) == OK &&
        SetProducerSslPropertyFile(producer, "missing.properties") == OK);
  CheckStartFails(producer, "missing.properties");
  producer = NewProducer("group");
  CHECK(SetProducerLogPath(producer, "/dev/null/logs") == OK);
  CheckStartFails(producer, "log file");

  CPushConsumer* push = CreatePushConsumer("group");
  SetPushConsumerNameServerAddress(push, namesrv);
  CHECK_FAILS(StartPushConsumer(push) == PUSHCONSUMER_START_FAILED, "no callback");
  RegisterMessageCallback(push, Accept);
  CHECK_FAILS(StartPushConsumer(push) == PUSHCONSUMER_START_FAILED, "no subscription");
  Subscribe(push, topic, "*");
  SetPushConsumerSessionCredentials(push, "access", "", NULL);
  CHECK_FAILS(StartPushConsumer(push) == PUSHCONSUMER_START_FAILED, "secret key is missing");
  DestroyPushConsumer(push);
  CPullConsumer* pull = CreatePullConsumer("group");
  SetPullConsumerNameServerAddress(pull, namesrv);
  SetPullConsumerSessionCredentials(pull, "access", "", NULL);
  CHECK_FAILS(StartPullConsumer(pull) == PULLCONSUMER_START_FAILED, "secret key is missing");
  DestroyPullConsumer(pull);
}

void Messages(void) {
  CMessage* message = CreateMessage(NULL);
  CHECK(strcmp(GetOriginMessageTopic(message), "") == 0 && strcmp(GetOriginMessageTags(message), "") == 0);
  CHECK(SetMessageTopic(message, "orders") == OK && strcmp(GetOriginMessageTopic(message), "orders") == 0);
  CHECK(SetMessageTags(message, "paid") == OK &&
        strcmp(GetOriginMessageProperty(message, "TAGS"), "paid") == 0);
  CHECK(SetMessageKeys(message, "a b") == OK && strcmp(GetOriginMessageKeys(message), "a b") == 0);
  CHECK(SetDelayTimeLevel(message, 3) == OK && GetOriginDelayTimeLevel(message) == 3);
  CHECK(SetByteMessageBody(message, "a\0bc", 3) == OK && GetOriginMessageBodyLength(message) == 3);
  CHECK(memcmp(GetOriginMessageBody(message), "a\0b", 4) == 0);
  CMessageExt* cast = (CMessageExt*)message;
  CHECK(strcmp(GetMessageTags(cast), "paid") == 0 && strcmp(GetMessageId(cast), "") == 0 &&
        GetMessageStoreSize(cast) == 0);
  CHECK(DestroyMessage(message) == OK);
}
