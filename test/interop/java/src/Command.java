// SPDX-License-Identifier: Apache-2.0

import java.util.Arrays;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import org.apache.rocketmq.acl.common.AclClientRPCHook;
import org.apache.rocketmq.acl.common.SessionCredentials;
import org.apache.rocketmq.remoting.RPCHook;

/** One input line: its id, its name, and its KEY=VALUE words. */
final class Command {
    final String id;
    final String name;
    final String[] words;
    final CountDownLatch stopped = new CountDownLatch(1);
    final CompletableFuture<Void> released = new CompletableFuture<>();
    final CountDownLatch ended = new CountDownLatch(1);
    private final Map<String, String> values = new HashMap<>();

    Command(String[] line) {
        id = line[0];
        name = line[1];
        words = Arrays.copyOfRange(line, 2, line.length);
        for (String word : words) {
            int equals = word.indexOf('=');
            if (equals > 0) {
                values.put(word.substring(0, equals), word.substring(equals + 1));
            }
        }
    }

    boolean has(String key) {
        return values.containsKey(key);
    }

    String text(String key) {
        String value = values.get(key);
        if (value == null) {
            throw new IllegalArgumentException(name + " needs " + key + "=");
        }
        return value;
    }

    String text(String key, String otherwise) {
        return values.getOrDefault(key, otherwise);
    }

    /** Returns a name that is unique on this host. Equal client ids would count as one group member. */
    String instance(String role) {
        return role + "-" + id + "-" + ProcessHandle.current().pid();
    }

    /** Returns the trace topic, or null for the client's default. */
    String traceTopic() {
        return text("trace", "default").equals("default") ? null : text("trace");
    }

    /** Returns the hook that signs requests with user= and password=, or null if there is no user. */
    RPCHook signer() {
        if (!has("user")) {
            return null;
        }
        return new AclClientRPCHook(new SessionCredentials(text("user"), text("password")));
    }

    int number(String key, int otherwise) {
        return Integer.parseInt(values.getOrDefault(key, Integer.toString(otherwise)));
    }
}
