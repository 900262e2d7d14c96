// SPDX-License-Identifier: Apache-2.0

import java.io.ByteArrayOutputStream;
import java.io.OutputStream;
import java.io.PrintStream;
import java.lang.reflect.Field;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.apache.rocketmq.tools.command.MQAdminStartup;

/**
 * admin [until=TEXT] COMMAND ARGUMENT ... [user= password=]: runs one mqadmin command in this JVM and prints
 * an "output" event with text (both streams, interleaved), out, err and the exit status.
 *
 * <p>until=TEXT interrupts a command that runs forever once it has printed TEXT. Commands run one at a time,
 * because concurrent ones would mix their output.
 */
final class Admin {
    private static final ByteArrayOutputStream BOTH = new ByteArrayOutputStream();
    private static final ByteArrayOutputStream OUT = new ByteArrayOutputStream();
    private static final ByteArrayOutputStream ERR = new ByteArrayOutputStream();

    static {
        ExitTrap.install();
    }

    private Admin() {
    }

    static synchronized void run(Command asked) {
        String[] words = asked.words;
        if (asked.has("user")) {
            words = Arrays.copyOf(words, words.length - 2);
        }
        Thread watcher = null;
        Thread command = Thread.currentThread();
        Thread hurrier = startDaemon("hurrier", () -> hurry(command));
        if (words[0].startsWith("until=")) {
            watcher = watch(command, words[0].substring("until=".length()));
            words = Arrays.copyOfRange(words, 1, words.length);
        }
        PrintStream realOut = System.out;
        PrintStream realErr = System.err;
        int exit = 0;
        forgetCommands();
        try (PrintStream out = tee(OUT); PrintStream err = tee(ERR)) {
            System.setOut(out);
            System.setErr(err);
            MQAdminStartup.main0(words, asked.signer());
        } catch (ExitTrap.Exit left) {
            exit = left.status;
        } finally {
            System.setOut(realOut);
            System.setErr(realErr);
        }
        if (watcher != null) {
            end(watcher);
            Thread.interrupted();
        }
        end(hurrier);
        Output.event(asked.id, "output", "text", take(BOTH), "out", take(OUT), "err", take(ERR),
            "exit", exit);
        Output.event(asked.id, "done");
    }

    /** Clears mqadmin's command objects, which are single-use: some keep a client that they shut down. */
    private static void forgetCommands() {
        try {
            Field commands = MQAdminStartup.class.getDeclaredField("SUB_COMMANDS");
            commands.setAccessible(true);
            ((List<?>) commands.get(null)).clear();
        } catch (ReflectiveOperationException other) {
            throw new IllegalStateException("MQAdminStartup keeps its commands elsewhere", other);
        }
    }

    private static Thread watch(Thread watched, String text) {
        return startDaemon("watcher", () -> {
            while (!OUT.toString(StandardCharsets.UTF_8).contains(text)) {
                TimeUnit.MILLISECONDS.sleep(20);
            }
            watched.interrupt();
        });
    }

    /**
     * Speeds up client shutdown, which otherwise takes nearly all of a command's time waiting for the event
     * thread's three-second poll. An interrupted event thread notices the shutdown immediately. The event
     * thread of a client that keeps running, such as a consumer in this JVM, just polls again.
     */
    private static void hurry(Thread command) throws InterruptedException {
        while (true) {
            TimeUnit.MILLISECONDS.sleep(10);
            if (!isIn(command, "org.apache.rocketmq.common.ServiceThread", "shutdown")) {
                continue;
            }
            Thread[] all = new Thread[2 * Thread.activeCount() + 16];
            int count = Thread.enumerate(all);
            for (int i = 0; i < count; i++) {
                if (all[i].getName().equals("NettyEventExecutor")
                    && isIn(all[i], "java.util.concurrent.LinkedBlockingQueue", "poll")) {
                    all[i].interrupt();
                }
            }
        }
    }

    private static boolean isIn(Thread thread, String type, String method) {
        for (StackTraceElement frame : thread.getStackTrace()) {
            if (frame.getClassName().equals(type) && frame.getMethodName().equals(method)) {
                return true;
            }
        }
        return false;
    }

    private interface Task {
        void run() throws InterruptedException;
    }

    /** Runs the task on a daemon thread until it returns or `end` is called. */
    private static Thread startDaemon(String name, Task task) {
        Thread thread = new Thread(() -> {
            try {
                task.run();
            } catch (InterruptedException ended) {
                Thread.currentThread().interrupt();
            }
        }, name);
        thread.setDaemon(true);
        thread.start();
        return thread;
    }

    /** Stops the thread. Swallows an interrupt that the watcher sent after the command had finished. */
    private static void end(Thread thread) {
        thread.interrupt();
        while (thread.isAlive()) {
            try {
                thread.join();
            } catch (InterruptedException late) {
                continue;
            }
        }
    }

    private static String take(ByteArrayOutputStream caught) {
        String text = caught.toString(StandardCharsets.UTF_8);
        caught.reset();
        return text;
    }

    private static PrintStream tee(ByteArrayOutputStream one) {
        OutputStream both = new OutputStream() {
            @Override
            public void write(int octet) {
                one.write(octet);
                BOTH.write(octet);
            }

            @Override
            public void write(byte[] bytes, int from, int count) {
                one.write(bytes, from, count);
                BOTH.write(bytes, from, count);
            }
        };
        return new PrintStream(both, true, StandardCharsets.UTF_8);
    }
}
