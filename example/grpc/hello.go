// SPDX-License-Identifier: Apache-2.0
// Sends a message to `mqbroker --standalone` and receives it, with Apache's gRPC client for Go.
package main

import (
	"context"
	"fmt"
	"log"
	"time"

	rmq "github.com/apache/rocketmq-clients/golang/v5"
)

func main() {
	ctx := context.Background()
	config := &rmq.Config{Endpoint: "127.0.0.1:8081", ConsumerGroup: "go-readers"}

	producer, err := rmq.NewProducer(config, rmq.WithTopics("hello-go"))
	check(err)
	check(producer.Start())
	defer producer.GracefulStop()
	receipts, err := producer.Send(ctx, &rmq.Message{Topic: "hello-go", Body: []byte("hello from Go")})
	check(err)
	fmt.Println("sent:", receipts[0].MessageID)

	consumer, err := rmq.NewSimpleConsumer(config, rmq.WithSimpleAwaitDuration(5*time.Second),
		rmq.WithSimpleSubscriptionExpressions(map[string]*rmq.FilterExpression{"hello-go": rmq.SUB_ALL}))
	check(err)
	check(consumer.Start())
	defer consumer.GracefulStop()
	messages, err := consumer.Receive(ctx, 16, 30*time.Second)
	check(err)
	for _, message := range messages {
		fmt.Println("received:", string(message.GetBody()))
		check(consumer.Ack(ctx, message))
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
