// SPDX-License-Identifier: Apache-2.0
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Scanner;
import java.util.concurrent.locks.LockSupport;
import java.util.function.IntToLongFunction;
import java.util.stream.Collectors;
import java.util.stream.LongStream;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.CloseOptions;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.Callback;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * The load generator for Kafka's Java client, with default options. Its argument is the broker's address.
 * It has the commands of load.h for plain asynchronous sends of random bodies, `consumer` and `steady` as in
 * sdk_load.cc, and also `create TOPIC PARTITIONS REPLICAS [OPTION VALUE]...` and `delete TOPIC`.
 */
public final class KafkaLoad {
    private final String address;
    private final Admin admin;
    private KafkaProducer<byte[], byte[]> producer;
    private KafkaConsumer<byte[], byte[]> consumer;
    private String topic;
    private byte[] body;

    private KafkaLoad(String address) {
        this.address = address;
        admin = Admin.create(Map.of("bootstrap.servers", address));
    }

    private static void exitOn(Throwable error) {
        if (error != null) {
            error.printStackTrace();
            Runtime.getRuntime().halt(1);
        }
    }

    private void create(Scanner words) throws Exception {
        var created = new NewTopic(words.next(), words.nextInt(), words.nextShort());
        Map<String, String> options = new HashMap<>();
        while (words.hasNext()) {
            options.put(words.next(), words.next());
        }
        admin.createTopics(List.of(created.configs(options))).all().get();
    }

    private void startProducer(Scanner words) throws Exception {
        topic = words.next();
        body = new byte[words.nextInt()];
        if (!words.nextLine().equals(" random plain 0")) {
            throw new IllegalArgumentException("only plain asynchronous sends of random bodies are possible");
        }
        new Random(1).nextBytes(body);
        producer = new KafkaProducer<>(Map.of("bootstrap.servers", address),
            new ByteArraySerializer(), new ByteArraySerializer());
        // With replicas, the partitions have different leaders.
        for (var queue : producer.partitionsFor(topic)) {
            producer.send(new ProducerRecord<>(topic, queue.partition(), null, body)).get();
        }
    }

    private long send(long millis, long countMax) {
        Callback done = (result, error) -> exitOn(error);
        long count = 0;
        long end = System.nanoTime() + millis * 1_000_000;
        while (count < countMax && System.nanoTime() < end) {
            for (long stop = Math.min(countMax, count + 100); count < stop; count++) {
                producer.send(new ProducerRecord<>(topic, body), done);
            }
        }
        producer.flush();
        return count;
    }

    private void startConsumer(String group) {
        consumer = new KafkaConsumer<>(Map.of("bootstrap.servers", address, "group.id", group),
            new ByteArrayDeserializer(), new ByteArrayDeserializer());
        consumer.assign(consumer.partitionsFor(topic).stream()
            .map(queue -> new TopicPartition(topic, queue.partition())).toList());
        consumer.seekToBeginning(consumer.assignment());
    }

    private static String valuesAt(long[] ranks, long[] values, int skipped) {
        long[] sorted = Arrays.stream(values, skipped, values.length).sorted().toArray();
        return Arrays.stream(ranks).mapToObj(rank -> sorted[(int) (sorted.length * rank / 1_000_000)] + " ")
            .collect(Collectors.joining());
    }

    private String steady(Scanner words) throws Exception {
        long rate = words.nextLong();
        int skipped = (int) (rate * words.nextLong() / 1000);
        int count = skipped + (int) (rate * words.nextLong() / 1000);
        long[] ranks = LongStream.range(0, words.nextInt()).map(unused -> words.nextLong()).toArray();
        // The producer began with one message for each queue.
        for (int left = consumer.assignment().size(); left > 0;) {
            left -= consumer.poll(Duration.ofSeconds(1)).count();
        }

        long[] acks = new long[count];
        long[] deliveries = new long[count];
        long start = System.nanoTime();
        IntToLongFunction microsSinceDue =
            number -> Math.floorDiv(System.nanoTime() - start, 1000) - number * 1_000_000L / rate;
        var reader = new Thread(() -> {
            for (int left = count; left > 0;) {
                for (var message : consumer.poll(Duration.ofSeconds(1))) {
                    int number = ByteBuffer.wrap(message.value()).getInt();
                    deliveries[number] = microsSinceDue.applyAsLong(number);
                    left--;
                }
            }
        });
        reader.start();
        for (int i = 0; i < count; i++) {
            int number = i;
            for (long late; (late = microsSinceDue.applyAsLong(number)) < 0;) {
                LockSupport.parkNanos(-late * 1000);
            }
            ByteBuffer.wrap(body).putInt(number);
            producer.send(new ProducerRecord<>(topic, body), (result, error) -> {
                exitOn(error);
                acks[number] = microsSinceDue.applyAsLong(number);
            });
        }
        producer.flush();
        reader.join();
        return valuesAt(ranks, acks, skipped) + valuesAt(ranks, deliveries, skipped);
    }

    private void close() {
        if (producer != null) {
            producer.close();
        }
        if (consumer != null) {
            // A graceful close would wait for the last long poll.
            consumer.close(CloseOptions.timeout(Duration.ZERO));
        }
        producer = null;
        consumer = null;
    }

    private Object run(Scanner words) throws Exception {
        Object result = "";
        String command = words.next();
        switch (command) {
            case "create" -> create(words);
            case "delete" -> admin.deleteTopics(List.of(words.next())).all().get();
            case "producer" -> startProducer(words);
            case "send" -> result = send(words.nextLong(), words.nextLong());
            case "consumer" -> startConsumer(words.next());
            case "steady" -> result = steady(words);
            case "close" -> close();
            default -> throw new IllegalArgumentException("unknown command: " + command);
        }
        return result;
    }

    public static void main(String[] arguments) throws Exception {
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> exitOn(error));
        var load = new KafkaLoad(arguments[0]);
        var input = new BufferedReader(new InputStreamReader(System.in));
        for (String line = input.readLine(); line != null; line = input.readLine()) {
            System.out.println("done " + load.run(new Scanner(line)));
        }
    }
}
