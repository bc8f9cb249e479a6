import java.nio.charset.StandardCharsets;
import java.util.List;

/**
 * Runs clients in one JVM and reports their events on standard output, one tab-separated line each.
 *
 * <p>A program's arguments are the addresses, the topic, and a NAME=KIND pair for each client.
 */
abstract class Driver {
    /** The number of keys of a producer, and of partitions of a topic. */
    static final int KEYS = 6;
    /** The members of a consumer group. */
    static final int MEMBERS = 2;
    private static final long SEND_INTERVAL_MILLIS = 500;

    List<String> addresses;
    String topic;

    interface Task {
        void run() throws Exception;
    }

    interface Sender {
        void send(int key, byte[] body) throws Exception;
    }

    /** Starts one client. A consumer's name is also its group. */
    abstract void start(String name, String kind) throws Exception;

    void run(String[] args) throws Exception {
        addresses = List.of(args[0].split(","));
        topic = args[1];
        spawn(() -> {
            for (int i = 2; i < args.length; i++) {
                String[] client = args[i].split("=");
                startWithRetry(client[0], client[1]);
            }
            System.out.println("started");
        });
        Thread.currentThread().join();
    }

    /** A JVM that is still loading classes can exceed a client's timeout of three seconds. */
    private void startWithRetry(String name, String kind) throws Exception {
        try {
            start(name, kind);
        } catch (Exception e) {
            failed(name, e);
            start(name, kind);
        }
    }

    /** Runs a task on its own thread. An exception ends the program, and with it the check. */
    static void spawn(Task task) {
        new Thread(() -> {
            try {
                task.run();
            } catch (Throwable e) {
                e.printStackTrace();
                Runtime.getRuntime().halt(1);
            }
        }).start();
    }

    /** Starts a thread that sends one message at a time, for each key in turn, until it is acknowledged. */
    static void produce(String name, Sender sender) {
        spawn(() -> sendForever(name, sender));
    }

    private static void sendForever(String name, Sender sender) throws InterruptedException {
        for (long number = 0; ; number++) {
            int key = (int) (number % KEYS);
            String id = name + "\t" + key + "\t" + number;
            report("sending", id);
            while (!trySend(name, sender, key, id.getBytes(StandardCharsets.UTF_8))) {
                Thread.sleep(100);
            }
            report("sent", id);
            Thread.sleep(SEND_INTERVAL_MILLIS);
        }
    }

    private static boolean trySend(String name, Sender sender, int key, byte[] body) {
        try {
            sender.send(key, body);
            return true;
        } catch (Exception e) {
            failed(name, e);
            return false;
        }
    }

    static void received(String name, byte[] body) {
        report("received", new String(body, StandardCharsets.UTF_8) + "\t" + name);
    }

    /** Reports an exception that a client passed to the application. */
    static void failed(String name, Throwable e) {
        report("failed", name + "\t" + (e + ", cause: " + e.getCause()).replaceAll("\\s+", " "));
    }

    private static synchronized void report(String event, String fields) {
        System.out.println(event + "\t" + System.currentTimeMillis() + "\t" + fields);
    }
}
