import java.io.BufferedReader;
import java.io.ByteArrayOutputStream;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.concurrent.TimeUnit;
import java.util.regex.Pattern;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageQueue;
import org.apache.rocketmq.tools.command.MQAdminStartup;

/**
 * Runs mqadmin once per input line, all in one JVM. Arguments are tab-separated, and a zero byte ends each output. Built-in commands:
 * "verbs" lists mqadmin's commands, "clients" starts clients to inspect, and "until PATTERN COMMAND ..." runs a command that never exits.
 */
public class Shell extends MQAdminStartup {
    private static final ByteArrayOutputStream printed = new ByteArrayOutputStream();

    public static void main(String[] args) {
        PrintStream out = System.out;
        System.setOut(new PrintStream(printed, true, StandardCharsets.UTF_8));
        System.setErr(System.out);
        new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8)).lines().forEach(line -> {
            printed.reset();
            out.print(run(line.split("\t")).replace('\0', ' ') + '\0');
            out.flush();
        });
        Runtime.getRuntime().halt(0); // client threads would keep the process alive
    }

    private static String run(String[] words) {
        SUB_COMMANDS.clear(); // some commands keep a client that they have shut down
        try {
            switch (words[0]) {
                case "verbs" -> {
                    initCommand();
                    SUB_COMMANDS.forEach(c -> System.out.println(c.commandName()));
                }
                case "clients" -> clients();
                case "until" -> {
                    return until(Pattern.compile(words[1]), Arrays.copyOfRange(words, 2, words.length));
                }
                default -> main0(words, null);
            }
        } catch (Exception | LinkageError e) {
            e.printStackTrace();
        }
        return printed.toString(StandardCharsets.UTF_8);
    }

    private static String until(Pattern end, String[] words) throws InterruptedException {
        Thread verb = new Thread(() -> main0(words, null));
        verb.start();
        long deadline = System.nanoTime() + TimeUnit.MINUTES.toNanos(2);
        String output;
        do {
            Thread.sleep(100);
            output = printed.toString(StandardCharsets.UTF_8);
        } while (!end.matcher(output).find() && System.nanoTime() < deadline);
        while (verb.isAlive()) {
            verb.interrupt();
            verb.join(100);
        }
        return output;
    }

    /** Sends three traced messages to the first queue of "orders", and keeps their producer and a consumer running. */
    private static void clients() throws Exception {
        DefaultMQProducer producer = new DefaultMQProducer("shop", true, null);
        producer.setSendMsgTimeout(60_000);
        producer.setHeartbeatBrokerInterval(2000);
        producer.start();
        for (int i = 0; i < 3; i++) {
            Message m = new Message("orders", "paid", "order-" + i, ("body-" + i).getBytes(StandardCharsets.UTF_8));
            System.out.println(producer.send(m, new MessageQueue("orders", "broker-0", 0)));
        }
        DefaultMQPushConsumer consumer = new DefaultMQPushConsumer("billing");
        consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
        consumer.subscribe("orders", "*");
        consumer.registerMessageListener((MessageListenerConcurrently) (messages, context) -> ConsumeConcurrentlyStatus.CONSUME_SUCCESS);
        consumer.start();
    }
}
