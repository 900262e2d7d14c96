// SPDX-License-Identifier: Apache-2.0

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;

/**
 * Exposes the official Java client through a line protocol, so that one JVM serves a whole test suite.
 *
 * <p>Each input line is "ID COMMAND KEY=VALUE ...", and commands run concurrently. Each output line is a JSON
 * object with "id" and "event". A command's last event is "done" or "error". "ID stop of=OTHER" stops the
 * running command OTHER. The process exits at end of input. The other peers use the same protocol.
 */
public final class Peer {
    private static final Map<String, Command> RUNNING = new ConcurrentHashMap<>();

    private Peer() {
    }

    public static void main(String[] args) throws Exception {
        Output.event("0", "ready");
        BufferedReader lines = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line = lines.readLine(); line != null; line = lines.readLine()) {
            if (!line.isBlank()) {
                begin(line.trim().split(" +"));
            }
        }
        Runtime.getRuntime().halt(0);
    }

    private static void begin(String[] words) {
        Command command = new Command(words);
        RUNNING.put(command.id, command);
        Thread thread = new Thread(() -> run(command), "command-" + command.id);
        thread.setDaemon(true);
        thread.start();
    }

    private static void run(Command command) {
        try {
            switch (command.name) {
                case "send", "recall" -> new Sender(command).run();
                case "consume" -> new Receiver(command).run();
                case "transact" -> new Transactor(command).run();
                case "load" -> new Load(command).run();
                case "poll" -> Poller.run(command);
                case "allocate" -> Allocator.run(command);
                case "request", "respond" -> Replies.run(command);
                case "grpc-send", "grpc-push", "grpc-simple" -> new Grpc(command).run();
                case "grpc-lite-push", "grpc-lite-simple" -> new GrpcLite(command).run();
                case "subscribe", "unsubscribe", "subscriptions" -> GrpcLite.control(command);
                case "grpc-load" -> new GrpcLoad(command).run();
                case "admin" -> Admin.run(command);
                case "release" -> {
                    RUNNING.get(command.text("of")).released.complete(null);
                    Output.event(command.id, "done");
                }
                case "stop" -> {
                    Command other = RUNNING.get(command.text("of"));
                    other.stopped.countDown();
                    other.ended.await();
                    Output.event(command.id, "done");
                }
                default -> throw new IllegalArgumentException("unknown command " + command.name);
            }
        } catch (Throwable error) {
            Output.event(command.id, "error", "text", describe(error));
        } finally {
            command.ended.countDown();
        }
    }

    private static String describe(Throwable error) {
        return error.getCause() == null ? error.toString() : error + "; cause: " + describe(error.getCause());
    }
}
