// SPDX-License-Identifier: Apache-2.0
// Sends an order, and ships the topic's orders until stopped. See docs/getting-started/integrations.md.
package example;

import org.apache.rocketmq.spring.annotation.RocketMQMessageListener;
import org.apache.rocketmq.spring.core.RocketMQListener;
import org.apache.rocketmq.spring.core.RocketMQTemplate;
import org.springframework.boot.ApplicationRunner;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.context.annotation.Bean;
import org.springframework.stereotype.Component;

@SpringBootApplication
public class Shop {
    public record Order(String id, int quantity) {}

    @Bean
    ApplicationRunner placeOrder(RocketMQTemplate template) {
        return arguments -> {
            var result = template.syncSend("orders", new Order("order-1", 2));
            System.out.println("placed: " + result.getSendStatus());
        };
    }

    // Without tlsEnable, a listener connects in plaintext, whatever the JVM's properties say.
    @Component
    @RocketMQMessageListener(topic = "orders", consumerGroup = "shipping", tlsEnable = "true")
    static class Shipping implements RocketMQListener<Order> {
        @Override
        public void onMessage(Order order) {
            System.out.println("shipping " + order);  // If this throws, the order is delivered again later.
        }
    }

    public static void main(String[] arguments) {
        SpringApplication.run(Shop.class, arguments);
    }
}
