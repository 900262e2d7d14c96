// SPDX-License-Identifier: Apache-2.0
// Sends a message to `mqbroker --standalone` and receives it, with Apache's gRPC client for Java.
import static java.nio.charset.StandardCharsets.UTF_8;

import java.time.Duration;
import java.util.Map;
import org.apache.rocketmq.client.apis.ClientConfiguration;
import org.apache.rocketmq.client.apis.ClientServiceProvider;
import org.apache.rocketmq.client.apis.consumer.FilterExpression;
import org.apache.rocketmq.client.apis.consumer.SimpleConsumer;
import org.apache.rocketmq.client.apis.message.Message;
import org.apache.rocketmq.client.apis.message.MessageView;
import org.apache.rocketmq.client.apis.producer.Producer;

public class Hello {
    public static void main(String[] args) throws Exception {
        ClientServiceProvider provider = ClientServiceProvider.loadService();
        ClientConfiguration configuration =
            ClientConfiguration.newBuilder().setEndpoints("127.0.0.1:8081").build();

        try (Producer producer = provider.newProducerBuilder()
                .setClientConfiguration(configuration)
                .setTopics("hello-java")
                .build()) {
            Message message = provider.newMessageBuilder()
                .setTopic("hello-java")
                .setBody("hello from Java".getBytes(UTF_8))
                .build();
            System.out.println("sent: " + producer.send(message).getMessageId());
        }

        try (SimpleConsumer consumer = provider.newSimpleConsumerBuilder()
                .setClientConfiguration(configuration)
                .setConsumerGroup("java-readers")
                .setSubscriptionExpressions(Map.of("hello-java", FilterExpression.SUB_ALL))
                .setAwaitDuration(Duration.ofSeconds(10))
                .build()) {
            for (MessageView message : consumer.receive(16, Duration.ofSeconds(30))) {
                System.out.println("received: " + UTF_8.decode(message.getBody()));
                consumer.ack(message);
            }
        }
    }
}
