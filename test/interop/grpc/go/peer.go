// SPDX-License-Identifier: Apache-2.0

// The official gRPC client for Go, with the commands of java/src/Grpc.java. It ignores tls=, because the
// client has one such setting for the whole process.
//
// With steady=on, grpc-send runs until "stop". It reports a failure as the event "failed" and continues
// with the next message.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	rmq "github.com/apache/rocketmq-clients/golang/v5"
	"github.com/apache/rocketmq-clients/golang/v5/credentials"
	protocol "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
)

const steadyPause = 100 * time.Millisecond

type fields map[string]any

var (
	background = context.Background()
	outputLock sync.Mutex
)

func emit(id, event string, values fields) {
	outputLock.Lock()
	defer outputLock.Unlock()
	values["id"], values["event"] = id, event
	check(json.NewEncoder(os.Stdout).Encode(values))
}

// check ends the command with the event "error".
func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func orZero[T any](pointer *T) (value T) {
	if pointer != nil {
		value = *pointer
	}
	return value
}

// command is one input line.
type command struct {
	id, name                 string
	values                   map[string]string
	stopped, released, ended chan struct{}
	lite                     rmq.LitePushConsumer
	suspension               sync.Once
}

func (c *command) has(name string) bool { return c.values[name] != "" }

func (c *command) number(name string) int { return must(strconv.Atoi(c.values[name])) }

func (c *command) millis(name string) time.Duration {
	return time.Duration(c.number(name)) * time.Millisecond
}

func (c *command) running() bool {
	select {
	case <-c.stopped:
		return false
	default:
		return true
	}
}

// run executes the command. other is the command that of= names.
func (c *command) run(other *command) {
	defer close(c.ended)
	defer func() {
		if err := recover(); err != nil {
			emit(c.id, "error", fields{"text": fmt.Sprint(err)})
		}
	}()
	switch c.name {
	case "grpc-send":
		c.produce()
	case "grpc-push":
		c.listen()
	case "grpc-simple":
		c.receive()
	case "grpc-lite-push":
		c.listenLite()
	case "subscribe":
		check(other.lite.SubscribeLite(c.values["lite"]))
	case "unsubscribe":
		check(other.lite.UnSubscribeLite(c.values["lite"]))
	case "release":
		close(other.released)
	case "stop":
		close(other.stopped)
		<-other.ended
	default:
		panic("unknown command " + c.name)
	}
	emit(c.id, "done", fields{})
}

func (c *command) config(group string) *rmq.Config {
	config := &rmq.Config{Endpoint: c.values["endpoint"], ConsumerGroup: group}
	if c.has("user") {
		config.Credentials = &credentials.SessionCredentials{
			AccessKey: c.values["user"], AccessSecret: c.values["password"]}
	}
	return config
}

type client interface {
	SetRequestTimeout(time.Duration)
	Start() error
	GracefulStop() error
}

// start returns the function that shuts the client down.
func (c *command) start(client client) func() {
	if c.has("timeout_s") {
		client.SetRequestTimeout(time.Duration(c.number("timeout_s")) * time.Second)
	}
	check(client.Start())
	return func() { check(client.GracefulStop()) }
}

func (c *command) produce() {
	steady := c.has("steady")
	producer := must(rmq.NewProducer(c.config(""), rmq.WithTopics(c.values["topic"]),
		rmq.WithTransactionChecker(&rmq.TransactionChecker{Check: c.resolve})))
	defer c.start(producer)()
	for number := 0; c.running() && (steady || number < c.number("count")); number++ {
		key := fmt.Sprintf("%s-%d", c.values["prefix"], number)
		receipts, err := c.send(producer, c.message(key, number))
		if err != nil && steady {
			emit(c.id, "failed", fields{"key": key, "text": err.Error()})
		} else {
			check(err)
			emit(c.id, "sent", fields{"key": key, "msgId": receipts[0].MessageID})
		}
		if steady {
			time.Sleep(steadyPause)
		}
	}
	if c.values["end"] == "open" {
		<-c.stopped
	}
}

func (c *command) send(producer rmq.Producer, message *rmq.Message) ([]*rmq.SendReceipt, error) {
	if !c.has("end") {
		receipts, err := producer.Send(background, message)
		if err == nil && c.has("recall") {
			_, err = producer.Recall(background, message.Topic, receipts[0].RecallHandle)
		}
		return receipts, err
	}
	transaction := producer.BeginTransaction()
	receipts, err := producer.SendWithTransaction(background, message, transaction)
	if err == nil && c.values["end"] == "commit" {
		err = transaction.Commit()
	} else if err == nil && c.values["end"] == "rollback" {
		err = transaction.RollBack()
	}
	return receipts, err
}

func (c *command) resolve(message *rmq.MessageView) rmq.TransactionResolution {
	if c.values["end"] != "open" {
		return rmq.UNKNOWN
	}
	c.report("checked", message)
	return rmq.COMMIT
}

func (c *command) message(key string, number int) *rmq.Message {
	inTurn := func(name string) string {
		values := strings.Split(c.values[name], ",")
		return values[number%len(values)]
	}
	message := &rmq.Message{Topic: c.values["topic"], Body: []byte("body of " + key)}
	message.SetTag(c.values["tag"])
	message.SetKeys(key)
	message.AddProperty("number", strconv.Itoa(number))
	if c.has("note") {
		message.SetKeys(key, "second")
		message.AddProperty("note", c.values["note"])
	}
	if c.has("fifo") {
		message.SetMessageGroup(inTurn("fifo"))
	}
	if c.has("lite") {
		message.SetLiteTopic(inTurn("lite"))
	}
	if c.has("priority") {
		check(message.SetPriority(int32(must(strconv.Atoi(inTurn("priority"))))))
	}
	if c.has("at_ms") {
		message.SetDelayTimestamp(time.UnixMilli(int64(c.number("at_ms"))))
	}
	return message
}

func (c *command) subscription() map[string]*rmq.FilterExpression {
	filter := rmq.NewFilterExpression(c.values["tags"])
	if c.has("sql") {
		filter = rmq.NewFilterExpressionWithType(c.values["sql"], rmq.SQL92)
	}
	return map[string]*rmq.FilterExpression{c.values["topic"]: filter}
}

func (c *command) listen() {
	consumer := must(rmq.NewPushConsumer(c.config(c.values["group"]),
		rmq.WithPushSubscriptionExpressions(c.subscription()),
		rmq.WithPushMessageListener(&rmq.FuncMessageListener{Consume: c.consume})))
	defer c.start(consumer)()
	<-c.stopped
}

func (c *command) listenLite() {
	c.lite = must(rmq.NewLitePushConsumer(c.config(c.values["group"]),
		rmq.NewLitePushConsumerConfig(c.values["topic"], c.millis("invisible_ms")),
		rmq.WithPushMessageListener(&rmq.FuncMessageListener{Consume: c.consume})))
	defer c.start(c.lite)()
	emit(c.id, "started", fields{})
	<-c.stopped
}

func (c *command) receive() {
	invisible := c.millis("invisible_ms")
	consumer := must(rmq.NewSimpleConsumer(c.config(c.values["group"]),
		rmq.WithSimpleSubscriptionExpressions(c.subscription()), rmq.WithSimpleAwaitDuration(time.Second)))
	defer c.start(consumer)()
	for c.running() {
		messages, err := consumer.Receive(background, 3, invisible)
		// The client reports an empty response as an error.
		if status, ok := rmq.AsErrRpcStatus(err); !ok || status.Code != int32(protocol.Code_MESSAGE_NOT_FOUND) {
			check(err)
		}
		for _, message := range messages {
			if c.consume(message) == rmq.SUCCESS {
				if c.has("extend") {
					check(consumer.ChangeInvisibleDuration(message, invisible))
				}
				check(consumer.Ack(background, message))
			} else if c.has("change_ms") {
				check(consumer.ChangeInvisibleDuration(message, c.millis("change_ms")))
			}
		}
	}
}

func (c *command) consume(message *rmq.MessageView) rmq.ConsumerResult {
	c.report("received", message)
	if orZero(message.GetTag()) == "Hold" {
		<-c.released
	}
	if slices.Contains(message.GetKeys(), c.values["fail"]) {
		return rmq.FAILURE
	}
	result := rmq.SUCCESS
	if slices.Contains(message.GetKeys(), c.values["suspend"]) {
		c.suspension.Do(func() { result = rmq.NewConsumerResultSuspend(c.millis("change_ms")) })
	}
	return result
}

func (c *command) report(event string, message *rmq.MessageView) {
	var properties []string
	for name, value := range message.GetProperties() {
		properties = append(properties, name+"="+value)
	}
	sorted := func(words []string) string { return strings.Join(slices.Sorted(slices.Values(words)), " ") }
	epochMillis := func(at *time.Time) int64 { return max(0, orZero(at).UnixMilli()) }
	emit(c.id, event, fields{
		"topic": message.GetTopic(), "key": sorted(message.GetKeys()), "tag": orZero(message.GetTag()),
		"fifo": orZero(message.GetMessageGroup()), "properties": sorted(properties),
		"due_ms": epochMillis(message.GetDeliveryTimestamp()), "at_ms": time.Now().UnixMilli(),
		"born_ms": epochMillis(message.GetBornTimestamp()), "born_host": orZero(message.GetBornHost()),
		"msgId": message.GetMessageId(), "attempt": message.GetDeliveryAttempt(),
		"crc": crc32.ChecksumIEEE(message.GetBody()), "lite": message.GetLiteTopic(),
	})
}

func main() {
	emit("0", "ready", fields{})
	commands := map[string]*command{}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		words := strings.Fields(lines.Text())
		c := &command{
			id: words[0], name: words[1],
			values:  map[string]string{"tag": "TagA", "tags": "*", "invisible_ms": "600000"},
			stopped: make(chan struct{}), released: make(chan struct{}), ended: make(chan struct{}),
		}
		for _, word := range words[2:] {
			name, value, _ := strings.Cut(word, "=")
			c.values[name] = value
		}
		commands[c.id] = c
		go c.run(commands[c.values["of"]])
	}
}
