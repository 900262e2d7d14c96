// SPDX-License-Identifier: Apache-2.0
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Scanner;
import java.util.concurrent.Semaphore;
import java.util.concurrent.locks.LockSupport;
import java.util.function.IntToLongFunction;
import java.util.stream.Collectors;
import java.util.stream.LongStream;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.CloseOptions;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.Callback;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * Kafka's load generator for bench/compare_kafka. Its argument is the broker's address. It accepts the
 * commands of sdk_load.cc, and also `create TOPIC PARTITIONS REPLICAS`, `set TOPIC OPTION VALUE` and
 * `delete TOPIC`.
 */
public final class KafkaLoad {
    private final String address;
    private final Admin admin;
    // Where the last producer began. A topic with many partitions is reused, because creating it is slow.
    private final Map<TopicPartition, Long> firstOffsets = new HashMap<>();
    private KafkaProducer<byte[], byte[]> producer;
    private KafkaConsumer<byte[], byte[]> consumer;
    private Semaphore window;
    private String topic;
    private byte[] body;
    private byte[][] keys;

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

    private void setOption(String name, String option, String value) throws Exception {
        var change = new AlterConfigOp(new ConfigEntry(option, value), AlterConfigOp.OpType.SET);
        var resource = new ConfigResource(ConfigResource.Type.TOPIC, name);
        admin.incrementalAlterConfigs(Map.of(resource, List.of(change))).all().get();
    }

    private void startProducer(Scanner words) throws Exception {
        topic = words.next();
        body = new byte[words.nextInt()];
        new Random(1).nextBytes(body);
        Map<String, Object> options =
            new HashMap<>(Map.of("bootstrap.servers", address, "linger.ms", words.nextInt()));
        int batchBytes = words.nextInt();
        if (batchBytes >= 0) {
            options.put("batch.size", batchBytes);
        }
        int inFlight = words.nextInt();
        window = inFlight > 0 ? new Semaphore(inFlight) : null;
        // Kafka's producer is ordered and keeps metrics by default.
        keys = new byte[words.nextInt()][];
        Arrays.setAll(keys, i -> Integer.toString(i).getBytes());
        producer = new KafkaProducer<>(options, new ByteArraySerializer(), new ByteArraySerializer());
        firstOffsets.clear();
        var results = producer.partitionsFor(topic).stream()
            .map(queue -> producer.send(new ProducerRecord<>(topic, queue.partition(), null, body))).toList();
        for (var result : results) {
            firstOffsets.put(new TopicPartition(topic, result.get().partition()), result.get().offset());
        }
    }

    private long send(long millis) throws Exception {
        Callback done = (result, error) -> {
            exitOn(error);
            if (window != null) {
                window.release();
            }
        };
        long count = 0;
        for (long end = System.nanoTime() + millis * 1_000_000; System.nanoTime() < end;) {
            for (int i = 0; i < 100; i++, count++) {
                if (window != null) {
                    window.acquire();
                }
                byte[] key = keys.length == 0 ? null : keys[(int) (count % keys.length)];
                producer.send(new ProducerRecord<>(topic, key, body), done);
            }
        }
        producer.flush();
        return count;
    }

    private String latency(long millis) throws Exception {
        var times = new ArrayList<Long>();
        long end = System.nanoTime() + millis * 1_000_000;
        do {
            long start = System.nanoTime();
            producer.send(new ProducerRecord<>(topic, body)).get();
            times.add(System.nanoTime() - start);
        } while (System.nanoTime() < end);
        Collections.sort(times);
        return times.size() + " " + times.get(times.size() / 2) + " " + times.get(times.size() * 99 / 100);
    }

    private void startConsumer(String group) {
        consumer = new KafkaConsumer<>(Map.of("bootstrap.servers", address, "group.id", group),
            new ByteArrayDeserializer(), new ByteArrayDeserializer());
        consumer.partitionsFor(topic);
    }

    private long read(long count) {
        consumer.assign(firstOffsets.keySet());
        firstOffsets.forEach(consumer::seek);
        long bytes = 0;
        while (bytes < count * body.length) {
            for (var message : consumer.poll(Duration.ofSeconds(1))) {
                bytes += message.value().length;
            }
        }
        return bytes / body.length;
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
        read(firstOffsets.size());  // The producer began with one message for each queue.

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
            case "create" ->
                admin.createTopics(List.of(new NewTopic(words.next(), words.nextInt(), words.nextShort())))
                    .all().get();
            case "set" -> setOption(words.next(), words.next(), words.next());
            case "delete" -> admin.deleteTopics(List.of(words.next())).all().get();
            case "producer" -> startProducer(words);
            case "send" -> result = send(words.nextLong());
            case "latency" -> result = latency(words.nextLong());
            case "consumer" -> startConsumer(words.next());
            case "read" -> result = read(words.nextLong());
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
