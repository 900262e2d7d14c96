// SPDX-License-Identifier: Apache-2.0

import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Map;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.Collectors;
import java.util.zip.CRC32;
import org.apache.rocketmq.client.apis.ClientConfiguration;
import org.apache.rocketmq.client.apis.ClientConfigurationBuilder;
import org.apache.rocketmq.client.apis.ClientServiceProvider;
import org.apache.rocketmq.client.apis.StaticSessionCredentialsProvider;
import org.apache.rocketmq.client.apis.consumer.ConsumeResult;
import org.apache.rocketmq.client.apis.consumer.FilterExpression;
import org.apache.rocketmq.client.apis.consumer.FilterExpressionType;
import org.apache.rocketmq.client.apis.consumer.PushConsumer;
import org.apache.rocketmq.client.apis.consumer.SimpleConsumer;
import org.apache.rocketmq.client.apis.message.Message;
import org.apache.rocketmq.client.apis.message.MessageBuilder;
import org.apache.rocketmq.client.apis.message.MessageView;
import org.apache.rocketmq.client.apis.producer.Producer;
import org.apache.rocketmq.client.apis.producer.SendReceipt;
import org.apache.rocketmq.client.apis.producer.Transaction;
import org.apache.rocketmq.client.apis.producer.TransactionResolution;

/**
 * The official gRPC client for Java. The peers in grpc/ implement the same commands.
 *
 * <p>Each command takes endpoint= topic= [user= password=] [timeout_s=] [tls=on|off]. All other settings
 * keep the client's defaults.
 *
 * <p>grpc-send prefix= count= [tag=] [note=] [fifo=GROUP,...] [priority=N,...] [at_ms= [recall=on]]
 * [end=commit|rollback|open]. The messages take the elements of a list in turn. note= adds that property and
 * the key "second". With end=open it runs until "stop", and commits each transaction that the server checks.
 * lite=NAME,... sends to lite topics; GrpcLite.java consumes them.
 *
 * <p>grpc-push group= [tags=|sql=] [fail=KEY] and grpc-simple, which also has [invisible_ms=] [change_ms=]
 * [extend=on], run until "stop". The message KEY always fails; change_ms is then its new invisible time.
 * extend=on changes the invisible time before each ack, which therefore needs the new receipt handle.
 * A message with the tag Hold blocks its listener until the command "release of=ID".
 */
final class Grpc {
    static final ClientServiceProvider CLIENTS = ClientServiceProvider.loadService();
    private final Command command;
    private final String topic;
    private final ClientConfiguration configuration;

    Grpc(Command command) {
        this.command = command;
        topic = command.text("topic");
        configuration = configurationOf(command);
    }

    static ClientConfiguration configurationOf(Command command) {
        ClientConfigurationBuilder builder =
            ClientConfiguration.newBuilder().setEndpoints(command.text("endpoint"));
        if (command.has("tls")) {
            builder.enableSsl(command.text("tls").equals("on"));
        }
        if (command.has("timeout_s")) {
            builder.setRequestTimeout(Duration.ofSeconds(command.number("timeout_s", 0)));
        }
        if (command.has("user")) {
            builder.setCredentialProvider(
                new StaticSessionCredentialsProvider(command.text("user"), command.text("password")));
        }
        return builder.build();
    }

    void run() throws Exception {
        switch (command.name) {
            case "grpc-send" -> produce();
            case "grpc-push" -> listen();
            default -> receive();
        }
        Output.event(command.id, "done");
    }

    private void produce() throws Exception {
        String end = command.text("end", "");
        try (Producer producer = CLIENTS.newProducerBuilder().setClientConfiguration(configuration)
            .setTopics(topic).setTransactionChecker(this::check).build()) {
            for (int i = 0; i < command.number("count", 1); i++) {
                Message message = message(i);
                Transaction transaction = end.isEmpty() ? null : producer.beginTransaction();
                SendReceipt sent =
                    end.isEmpty() ? producer.send(message) : producer.send(message, transaction);
                if (end.equals("commit")) {
                    transaction.commit();
                } else if (end.equals("rollback")) {
                    transaction.rollback();
                } else if (command.has("recall")) {
                    producer.recallMessage(topic, sent.getRecallHandle());
                }
                Output.event(command.id, "sent", "key", keyOf(i), "msgId", sent.getMessageId());
            }
            if (end.equals("open")) {
                command.stopped.await();
            }
        }
    }

    private TransactionResolution check(MessageView message) {
        if (!command.text("end").equals("open")) {
            return TransactionResolution.UNKNOWN;
        }
        report("checked", message);
        return TransactionResolution.COMMIT;
    }

    private String keyOf(int number) {
        return command.text("prefix") + "-" + number;
    }

    /** Returns the element of a comma-separated list for the message with this number. */
    private String inTurn(String name, int number) {
        String[] values = command.text(name).split(",");
        return values[number % values.length];
    }

    private Message message(int number) {
        String key = keyOf(number);
        MessageBuilder message = CLIENTS.newMessageBuilder().setTopic(topic).setKeys(key)
            .setTag(command.text("tag", "TagA")).addProperty("number", Integer.toString(number))
            .setBody(("body of " + key).getBytes(StandardCharsets.UTF_8));
        if (command.has("note")) {
            message.setKeys(key, "second").addProperty("note", command.text("note"));
        }
        if (command.has("fifo")) {
            message.setMessageGroup(inTurn("fifo", number));
        }
        if (command.has("lite")) {
            message.setLiteTopic(inTurn("lite", number));
        }
        if (command.has("priority")) {
            message.setPriority(Integer.parseInt(inTurn("priority", number)));
        }
        if (command.has("at_ms")) {
            message.setDeliveryTimestamp(Long.parseLong(command.text("at_ms")));
        }
        return message.build();
    }

    private Map<String, FilterExpression> subscription() {
        return Map.of(topic, command.has("sql")
            ? new FilterExpression(command.text("sql"), FilterExpressionType.SQL92)
            : new FilterExpression(command.text("tags", "*")));
    }

    private void listen() throws Exception {
        PushConsumer consumer = CLIENTS.newPushConsumerBuilder().setClientConfiguration(configuration)
            .setConsumerGroup(command.text("group")).setSubscriptionExpressions(subscription())
            .setMessageListener(message -> handle(message) ? ConsumeResult.SUCCESS : ConsumeResult.FAILURE)
            .build();
        command.stopped.await();
        consumer.close();
    }

    private void receive() throws Exception {
        Duration invisible = Duration.ofMillis(command.number("invisible_ms", 600000));
        try (SimpleConsumer consumer = CLIENTS.newSimpleConsumerBuilder()
            .setClientConfiguration(configuration)
            .setConsumerGroup(command.text("group")).setSubscriptionExpressions(subscription())
            .setAwaitDuration(Duration.ofSeconds(1)).build()) {
            while (command.stopped.getCount() > 0) {
                for (MessageView message : consumer.receive(3, invisible)) {
                    if (handle(message)) {
                        if (command.has("extend")) {
                            consumer.changeInvisibleDuration(message, invisible);
                        }
                        consumer.ack(message);
                    } else if (command.has("change_ms")) {
                        Duration changed = Duration.ofMillis(command.number("change_ms", 0));
                        consumer.changeInvisibleDuration(message, changed);
                    }
                }
            }
        }
    }

    /** Reports a delivery and returns whether it succeeds. */
    boolean handle(MessageView message) {
        report("received", message);
        if (message.getTag().orElse("").equals("Hold")) {
            command.released.join();
        }
        return !message.getKeys().contains(command.text("fail", ""));
    }

    private void report(String event, MessageView message) {
        CRC32 crc = new CRC32();
        crc.update(message.getBody());
        String properties = new TreeMap<>(message.getProperties()).entrySet().stream().map(Object::toString)
            .collect(Collectors.joining(" "));
        Output.event(command.id, event, "topic", message.getTopic(),
            "key", String.join(" ", new TreeSet<>(message.getKeys())), "tag", message.getTag().orElse(""),
            "properties", properties, "fifo", message.getMessageGroup().orElse(""),
            "priority", message.getPriority().orElse(0), "due_ms", message.getDeliveryTimestamp().orElse(0L),
            "born_ms", message.getBornTimestamp(), "born_host", message.getBornHost(),
            "msgId", message.getMessageId(), "attempt", message.getDeliveryAttempt(), "crc", crc.getValue(),
            "lite", message.getLiteTopic().orElse(""), "at_ms", System.currentTimeMillis());
    }
}
