// SPDX-License-Identifier: Apache-2.0

import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicReference;
import org.apache.rocketmq.client.apis.consumer.FilterExpression;
import org.apache.rocketmq.client.apis.consumer.SimpleConsumer;
import org.apache.rocketmq.client.apis.message.Message;
import org.apache.rocketmq.client.apis.message.MessageView;
import org.apache.rocketmq.client.apis.producer.Producer;

/**
 * The load of bench/grpc.py. It takes the connection options of Grpc.java, and fails if a request fails.
 *
 * <p>grpc-load topic= in_flight= size= send_ms= sends for that long. grpc-load topic= in_flight= group=
 * count= receives and acknowledges that many messages. "done" reports the count and the elapsed time.
 */
final class GrpcLoad {
    private static final int BATCH = 32;
    private static final Duration INVISIBLE = Duration.ofMinutes(5);
    private final Command command;
    private final int inFlight;
    private final Semaphore slots;
    private final AtomicReference<Throwable> failure = new AtomicReference<>();

    GrpcLoad(Command command) {
        this.command = command;
        inFlight = command.number("in_flight", 1);
        slots = new Semaphore(inFlight);
    }

    void run() throws Exception {
        if (command.has("group")) {
            receive();
        } else {
            send();
        }
    }

    private void send() throws Exception {
        byte[] body = new byte[command.number("size", 1)];
        new Random(1).nextBytes(body);
        String topic = command.text("topic");
        Message message = Grpc.CLIENTS.newMessageBuilder().setTopic(topic).setBody(body).build();
        try (Producer producer = Grpc.CLIENTS.newProducerBuilder()
            .setClientConfiguration(Grpc.configurationOf(command)).setTopics(topic).build()) {
            long began = System.nanoTime();
            long end = began + command.number("send_ms", 0) * 1_000_000L;
            int count = 0;
            for (; System.nanoTime() < end && failure.get() == null; count++) {
                slots.acquire();
                track(producer.sendAsync(message));
            }
            finish(count, began);
        }
    }

    private void receive() throws Exception {
        try (SimpleConsumer consumer = Grpc.CLIENTS.newSimpleConsumerBuilder()
            .setClientConfiguration(Grpc.configurationOf(command)).setConsumerGroup(command.text("group"))
            .setSubscriptionExpressions(Map.of(command.text("topic"), FilterExpression.SUB_ALL))
            .setAwaitDuration(Duration.ofSeconds(5)).build()) {
            long began = System.nanoTime();
            int count = 0;
            while (count < command.number("count", 0) && failure.get() == null) {
                List<MessageView> messages = consumer.receive(BATCH, INVISIBLE);
                for (MessageView message : messages) {
                    slots.acquire();
                    track(consumer.ackAsync(message));
                }
                count += messages.size();
            }
            finish(count, began);
        }
    }

    private void track(CompletableFuture<?> request) {
        request.whenComplete((result, error) -> {
            failure.compareAndSet(null, error);
            slots.release();
        });
    }

    private void finish(int count, long began) throws InterruptedException {
        slots.acquire(inFlight);
        if (failure.get() != null) {
            throw new IllegalStateException("a request failed", failure.get());
        }
        Output.event(command.id, "done", "count", count, "seconds", (System.nanoTime() - began) / 1e9);
    }
}
