// SPDX-License-Identifier: Apache-2.0

import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.SendCallback;
import org.apache.rocketmq.client.producer.SendResult;
import org.apache.rocketmq.common.message.Message;

/**
 * send namesrv= group= topic= prefix= [mode=sync|async|oneway|batch|compressed] [compression=ZLIB|LZ4|ZSTD]
 * [count=] [tag=] [tls=on] [after_s=|after_ms=|at_ms=] [trace=TOPIC|default] [light=QUEUE,...]
 * [priority=] [user= password=]
 *
 * <p>mode=steady sends until "stop", and prints "sent" or "failed" with each completion time (at_ms).
 * With stay=on, the producer does not shut down until "stop".
 *
 * <p>recall namesrv= group= topic= handle=
 *
 * <p>Timer messages, recalls and priorities need 5.5.0.
 */
final class Sender {
    /** The only way to select the algorithm in both versions. The producer's constructor reads it. */
    private static final String COMPRESSION_PROPERTY = "rocketmq.message.compressType";
    private static final int COMPRESSED_BODY_SIZE = 8192;
    private static final int STEADY_PAUSE_MS = 10;
    private final Command command;
    private final AtomicInteger sent = new AtomicInteger();

    Sender(Command command) {
        this.command = command;
    }

    @SuppressWarnings("deprecation") // setNamespace
    void run() throws Exception {
        DefaultMQProducer producer = makeProducer();
        producer.setNamesrvAddr(command.text("namesrv"));
        if (command.has("namespace")) {
            producer.setNamespace(command.text("namespace"));
        }
        producer.setInstanceName(command.instance("sender"));
        producer.setUseTLS("on".equals(command.text("tls", "off")));
        producer.setSendMsgTimeout(command.number("timeout_ms", 10000));
        producer.setRetryTimesWhenSendFailed(command.number("retries", 2));
        producer.start();
        try {
            if (command.name.equals("recall")) {
                String id = producer.recallMessage(command.text("topic"), command.text("handle"));
                Output.event(command.id, "recalled", "msgId", id);
            } else {
                send(producer);
            }
            if (command.has("stay")) {
                command.stopped.await();
            }
        } finally {
            producer.shutdown();
        }
        Output.event(command.id, "done", "sent", sent.get());
    }

    private DefaultMQProducer makeProducer() {
        synchronized (COMPRESSION_PROPERTY) {
            System.setProperty(COMPRESSION_PROPERTY, command.text("compression", "ZLIB"));
            return new DefaultMQProducer(command.text("group"), command.signer(), command.has("trace"),
                command.traceTopic());
        }
    }

    private void send(DefaultMQProducer producer) throws Exception {
        String mode = command.text("mode", "sync");
        List<Message> messages = new ArrayList<>();
        for (int i = 0; i < command.number("count", 1); i++) {
            messages.add(message(command.text("prefix") + "-" + i, mode));
        }
        switch (mode) {
            case "sync", "compressed" -> {
                for (Message message : messages) {
                    report(message.getKeys(), producer.send(message));
                }
            }
            case "async" -> sendAsync(producer, messages);
            case "steady" -> sendSteadily(producer);
            case "oneway" -> {
                for (Message message : messages) {
                    producer.sendOneway(message);
                    sent.incrementAndGet();
                }
            }
            case "batch" -> {
                SendResult result = producer.send(messages);
                sent.addAndGet(messages.size());
                Output.event(command.id, "batch", "status", result.getSendStatus(),
                    "msgId", result.getMsgId(),
                    "offsetMsgId", result.getOffsetMsgId(), "queue", result.getMessageQueue().getQueueId());
            }
            default -> throw new IllegalArgumentException("unknown mode " + mode);
        }
    }

    private Message message(String key, String mode) {
        String body = "body of " + key;
        if (mode.equals("compressed")) {
            int times = COMPRESSED_BODY_SIZE / (key.length() + 1) + 1;
            body = (key + " ").repeat(times).substring(0, COMPRESSED_BODY_SIZE);
        }
        byte[] bytes = body.getBytes(StandardCharsets.UTF_8);
        Message message = new Message(command.text("topic"), command.text("tag", "TagA"), key, bytes);
        if (command.has("light")) {
            message.putUserProperty("INNER_MULTI_DISPATCH", command.text("light"));
        }
        if (command.has("priority")) {
            message.setPriority(command.number("priority", 0));
        }
        if (command.has("after_s")) {
            message.setDelayTimeSec(Long.parseLong(command.text("after_s")));
        } else if (command.has("after_ms")) {
            message.setDelayTimeMs(Long.parseLong(command.text("after_ms")));
        } else if (command.has("at_ms")) {
            message.setDeliverTimeMs(Long.parseLong(command.text("at_ms")));
        }
        return message;
    }

    private void sendAsync(DefaultMQProducer producer, List<Message> messages) throws Exception {
        CountDownLatch left = new CountDownLatch(messages.size());
        for (Message message : messages) {
            producer.send(message, new SendCallback() {
                @Override
                public void onSuccess(SendResult result) {
                    report(message.getKeys(), result);
                    left.countDown();
                }

                @Override
                public void onException(Throwable error) {
                    Output.event(command.id, "failed", "key", message.getKeys(), "text", error.toString());
                    left.countDown();
                }
            });
        }
        left.await();
    }

    private void sendSteadily(DefaultMQProducer producer) throws InterruptedException {
        for (int i = 0; !command.stopped.await(STEADY_PAUSE_MS, TimeUnit.MILLISECONDS); i++) {
            String key = command.text("prefix") + "-" + i;
            try {
                SendResult result = producer.send(message(key, "sync"));
                sent.incrementAndGet();
                Output.event(command.id, "sent", "key", key, "status", result.getSendStatus(),
                    "broker", result.getMessageQueue().getBrokerName(), "offset", result.getQueueOffset(),
                    "at_ms", System.currentTimeMillis());
            } catch (Exception error) {
                Output.event(command.id, "failed", "key", key, "text", error.toString(),
                    "at_ms", System.currentTimeMillis());
            }
        }
    }

    private void report(String key, SendResult result) {
        sent.incrementAndGet();
        boolean timed = command.has("after_s") || command.has("after_ms") || command.has("at_ms");
        Output.event(command.id, "sent", "key", key, "status", result.getSendStatus(),
            "msgId", result.getMsgId(), "recall", timed ? Objects.toString(result.getRecallHandle(), "") : "",
            "offsetMsgId", result.getOffsetMsgId(), "queue", result.getMessageQueue().getQueueId(),
            "offset", result.getQueueOffset());
    }
}
