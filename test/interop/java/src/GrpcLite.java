// SPDX-License-Identifier: Apache-2.0

import java.time.Duration;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicBoolean;
import org.apache.rocketmq.client.apis.consumer.ConsumeResult;
import org.apache.rocketmq.client.apis.consumer.ConsumeResultSuspend;
import org.apache.rocketmq.client.apis.consumer.LitePushConsumer;
import org.apache.rocketmq.client.apis.consumer.LiteSimpleConsumer;
import org.apache.rocketmq.client.apis.consumer.OffsetOption;
import org.apache.rocketmq.client.apis.message.MessageView;

/**
 * The lite consumers of the official gRPC client. The peers for Go and Python have a subset.
 *
 * <p>grpc-lite-push and grpc-lite-simple resemble the consumers of Grpc.java, and report "started". With
 * suspend=KEY change_ms=, the listener suspends that message once. The simple consumer changes the invisible
 * time before each ack.
 *
 * <p>subscribe of=ID lite= [start=min|max|offset|tail|time value=] controls either kind. For a push consumer,
 * there are also unsubscribe of=ID lite=, and subscriptions of=ID, which reports the client's own set.
 */
final class GrpcLite {
    private static final Map<String, GrpcLite> RUNNING = new ConcurrentHashMap<>();
    private final Command command;
    private final Grpc listener;
    private final AtomicBoolean suspended = new AtomicBoolean();
    private LitePushConsumer push;
    private LiteSimpleConsumer simple;

    GrpcLite(Command command) {
        this.command = command;
        listener = new Grpc(command);
    }

    void run() throws Exception {
        if (command.name.equals("grpc-lite-push")) {
            listen();
        } else {
            receive();
        }
        Output.event(command.id, "done");
    }

    static void control(Command request) throws Exception {
        GrpcLite consumer = RUNNING.get(request.text("of"));
        if (request.name.equals("subscriptions")) {
            Output.event(request.id, "set", "names", String.join(",", consumer.push.getLiteTopicSet()));
        } else if (request.name.equals("unsubscribe")) {
            consumer.push.unsubscribeLite(request.text("lite"));
        } else if (consumer.push != null) {
            consumer.push.subscribeLite(request.text("lite"), startOf(request));
        } else {
            consumer.simple.subscribeLite(request.text("lite"), startOf(request));
        }
        Output.event(request.id, "done");
    }

    private static OffsetOption startOf(Command request) {
        long value = Long.parseLong(request.text("value", "0"));
        return switch (request.text("start", "")) {
            case "min" -> OffsetOption.MIN_OFFSET;
            case "max" -> OffsetOption.MAX_OFFSET;
            case "offset" -> OffsetOption.ofOffset(value);
            case "tail" -> OffsetOption.ofTailN(value);
            case "time" -> OffsetOption.ofTimestamp(value);
            default -> null;
        };
    }

    private void started() {
        RUNNING.put(command.id, this);
        Output.event(command.id, "started");
    }

    private void listen() throws Exception {
        push = Grpc.CLIENTS.newLitePushConsumerBuilder().setClientConfiguration(Grpc.configurationOf(command))
            .setConsumerGroup(command.text("group")).bindTopic(command.text("topic"))
            .setMessageListener(this::consume).build();
        started();
        command.stopped.await();
        push.close();
    }

    private ConsumeResult consume(MessageView message) {
        boolean succeeds = listener.handle(message);
        if (message.getKeys().contains(command.text("suspend", "")) && !suspended.getAndSet(true)) {
            return ConsumeResultSuspend.of(Duration.ofMillis(command.number("change_ms", 0)));
        }
        return succeeds ? ConsumeResult.SUCCESS : ConsumeResult.FAILURE;
    }

    private void receive() throws Exception {
        Duration invisible = Duration.ofMinutes(10);
        simple = Grpc.CLIENTS.newLiteSimpleConsumerBuilder()
            .setClientConfiguration(Grpc.configurationOf(command)).setConsumerGroup(command.text("group"))
            .bindTopic(command.text("topic")).setAwaitDuration(Duration.ofSeconds(1)).build();
        started();
        while (command.stopped.getCount() > 0) {
            for (MessageView message : simple.receive(3, invisible)) {
                listener.handle(message);
                simple.changeInvisibleDuration(message, invisible);
                simple.ack(message);
            }
        }
        simple.close();
    }
}
