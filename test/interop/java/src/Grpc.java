// SPDX-License-Identifier: Apache-2.0

import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Map;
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
 * The official gRPC client, which reaches a broker through Apache's proxy. Each command needs proxy= topic=.
 *
 * <p>grpc-send prefix= count= [tag=] [fifo=MESSAGE GROUP] [at_ms= [recall=on]] [end=commit|rollback|open].
 * With end=open it runs until "stop", and commits its transactions when the broker checks them.
 *
 * <p>grpc-push group= [tags=|sql=] [fail=KEY] and grpc-simple, which also has [change_ms=] [invisible_ms=],
 * run until "stop". The message KEY always fails; change_ms is then its new invisible time.
 */
final class Grpc {
    private static final ClientServiceProvider CLIENTS = ClientServiceProvider.loadService();
    private final Command command;
    private final String topic;
    private final ClientConfiguration configuration;

    Grpc(Command command) {
        this.command = command;
        topic = command.text("topic");
        ClientConfigurationBuilder builder = ClientConfiguration.newBuilder()
            .setEndpoints(command.text("proxy")).enableSsl(false).setRequestTimeout(Duration.ofSeconds(30));
        if (!command.text("user", "").isEmpty()) {
            builder.setCredentialProvider(
                new StaticSessionCredentialsProvider(command.text("user"), command.text("password")));
        }
        configuration = builder.build();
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
            .setTopics(topic).setMaxAttempts(1).setTransactionChecker(this::check).build()) {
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
                Output.event(command.id, "sent", "key", String.join(" ", message.getKeys()),
                    "msgId", sent.getMessageId());
            }
            if (end.equals("open")) {
                command.stopped.await();
            }
        }
    }

    private TransactionResolution check(MessageView message) {
        boolean own = keyOf(message).startsWith(command.text("prefix"));
        return own && command.text("end").equals("open") ? TransactionResolution.COMMIT
            : TransactionResolution.UNKNOWN;
    }

    private Message message(int number) {
        String key = command.text("prefix") + "-" + number;
        MessageBuilder message = CLIENTS.newMessageBuilder().setTopic(topic).setKeys(key)
            .setTag(command.text("tag", "TagA")).addProperty("number", Integer.toString(number))
            .setBody(("body of " + key).getBytes(StandardCharsets.UTF_8));
        if (command.has("fifo")) {
            message.setMessageGroup(command.text("fifo"));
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
            .setConsumptionThreadCount(4)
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
            .setAwaitDuration(Duration.ofSeconds(2)).build()) {
            while (command.stopped.getCount() > 0) {
                for (MessageView message : consumer.receive(3, invisible)) {
                    if (handle(message)) {
                        // The ack then uses the receipt handle that the proxy built from the broker's
                        // response.
                        consumer.changeInvisibleDuration(message, invisible);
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
    private boolean handle(MessageView message) {
        CRC32 crc = new CRC32();
        crc.update(message.getBody());
        Output.event(command.id, "received", "topic", message.getTopic(), "key", keyOf(message),
            "msgId", message.getMessageId(), "attempt", message.getDeliveryAttempt(), "crc", crc.getValue(),
            "at_ms", System.currentTimeMillis());
        return !keyOf(message).equals(command.text("fail", ""));
    }

    private static String keyOf(MessageView message) {
        return String.join(" ", message.getKeys());
    }
}
