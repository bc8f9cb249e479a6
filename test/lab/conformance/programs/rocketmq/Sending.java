import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.ConcurrentSkipListSet;
import java.util.concurrent.CountDownLatch;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.exception.RequestTimeoutException;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.LocalTransactionState;
import org.apache.rocketmq.client.producer.SendCallback;
import org.apache.rocketmq.client.producer.SendResult;
import org.apache.rocketmq.client.producer.TransactionListener;
import org.apache.rocketmq.client.producer.TransactionMQProducer;
import org.apache.rocketmq.client.utils.MessageUtil;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageExt;

/** Producer test cases. */
final class Sending {
    static final String LONG = String.join("", java.util.Collections.nCopies(5000, "compressed by the client "));

    /** Uses every send mode and checks that all messages arrive. */
    static void sends(Stage stage, String[] more) throws Exception {
        DefaultMQProducer producer = stage.producer("producers");
        ConcurrentSkipListSet<String> states = new ConcurrentSkipListSet<>();
        for (int i = 0; i < 5; i++) {
            states.add(producer.send(of(stage, "sync", i)).getSendStatus().name());
        }
        CountDownLatch answers = new CountDownLatch(5);
        for (int i = 0; i < 5; i++) {
            producer.send(of(stage, "async", i), new SendCallback() {
                @Override
                public void onSuccess(SendResult r) {
                    states.add(r.getSendStatus().name());
                    answers.countDown();
                }

                @Override
                public void onException(Throwable e) {
                    states.add(e.toString());
                    answers.countDown();
                }
            });
        }
        answers.await();
        for (int i = 0; i < 5; i++) {
            producer.sendOneway(of(stage, "one-way", i));
        }
        List<Message> batch = new ArrayList<>();
        for (int i = 0; i < 5; i++) {
            batch.add(of(stage, "batch", i));
        }
        states.add(producer.send(batch).getSendStatus().name());
        for (int i = 0; i < 20; i++) {
            states.add(producer.send(of(stage, "account " + i % 4, i), (queues, m, key) -> queues.get((int) key % queues.size()), i % 4)
                .getSendStatus().name());
        }
        for (String codec : Arrays.asList("ZLIB", "LZ4", "ZSTD")) { // the 4.9 client supports only ZLIB
            System.setProperty("rocketmq.message.compressType", codec);
            Message m = new Message(stage.topic, (LONG + codec).getBytes(StandardCharsets.UTF_8));
            m.putUserProperty("kind", "long");
            DefaultMQProducer compressing = stage.producer(codec);
            states.add(compressing.send(m).getSendStatus().name());
            compressing.shutdown();
        }
        Stage.found("states", states);

        Stage.Inbox inbox = consume(stage, stage.topic);
        inbox.await(43);
        Stage.found("messages", inbox.count(m -> m.getUserProperty("kind")));
        Stage.found("accounts in order, each in a queue", inOrder(inbox.all()));
        Stage.found("long bodies", inbox.count(m -> body(m).startsWith(LONG) ? body(m).substring(LONG.length()) : "short"));
        producer.shutdown();
    }

    private static Message of(Stage stage, String kind, int i) {
        Message m = stage.message(String.valueOf(i));
        m.putUserProperty("kind", kind);
        return m;
    }

    private static String body(MessageExt m) {
        return Stage.body(m);
    }

    private static boolean inOrder(List<MessageExt> messages) {
        Map<String, TreeMap<Long, Integer>> accounts = new TreeMap<>();
        Map<String, TreeSet<Integer>> queues = new TreeMap<>();
        for (MessageExt m : messages) {
            String kind = m.getUserProperty("kind");
            if (kind.startsWith("account")) {
                accounts.computeIfAbsent(kind, k -> new TreeMap<>()).put(m.getQueueOffset(), Integer.parseInt(body(m)));
                queues.computeIfAbsent(kind, k -> new TreeSet<>()).add(m.getQueueId());
            }
        }
        for (Map.Entry<String, TreeMap<Long, Integer>> account : accounts.entrySet()) {
            List<Integer> numbers = new ArrayList<>(account.getValue().values());
            List<Integer> sorted = new ArrayList<>(numbers);
            sorted.sort(null);
            if (!numbers.equals(sorted) || numbers.size() != 5 || queues.get(account.getKey()).size() != 1) {
                return false;
            }
        }
        return accounts.size() == 4;
    }

    private static Stage.Inbox consume(Stage stage, String topic) throws Exception {
        Stage.Inbox inbox = new Stage.Inbox();
        DefaultMQPushConsumer consumer = stage.consumer(stage.group, topic, "*");
        consumer.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
            inbox.add(messages);
            return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
        });
        consumer.start();
        return inbox;
    }

    /** Sends one request that gets a reply and one that times out. */
    static void request(Stage stage, String[] more) throws Exception {
        DefaultMQProducer asking = stage.producer("asking");
        DefaultMQProducer answering = stage.producer("answering");
        answering.send(stage.message("first")); // creates the topic; the requester sends a heartbeat when it discovers a new route
        DefaultMQPushConsumer consumer = stage.consumer(stage.group, stage.topic, "*");
        consumer.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
            for (MessageExt m : messages) {
                if (!Stage.body(m).startsWith("What")) {
                    continue;
                }
                try {
                    answering.send(MessageUtil.createReplyMessage(m, ("answer to " + Stage.body(m)).getBytes(StandardCharsets.UTF_8)));
                } catch (Exception e) {
                    e.printStackTrace();
                }
            }
            return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
        });
        consumer.start();
        Stage.found("answer", Stage.body(asking.request(stage.message("What time is it?"), 30_000)));
        try {
            asking.request(stage.message("Is anybody there?"), 500);
            Stage.found("silence", "answered");
        } catch (RequestTimeoutException e) {
            Stage.found("silence", e.getResponseCode());
        }
    }

    /** Covers transactions that are resolved immediately and those resolved by a transaction check. */
    static void transactions(Stage stage, String[] more) throws Exception {
        ConcurrentSkipListSet<String> asked = new ConcurrentSkipListSet<>();
        TransactionMQProducer producer = new TransactionMQProducer(stage.group + "-deciding");
        producer.setTransactionListener(new TransactionListener() {
            @Override
            public LocalTransactionState executeLocalTransaction(Message m, Object arg) {
                return (LocalTransactionState) arg;
            }

            @Override
            public LocalTransactionState checkLocalTransaction(MessageExt m) {
                asked.add(Stage.body(m) + " of " + m.getTopic().equals(stage.topic));
                return Stage.body(m).endsWith("committed") ? LocalTransactionState.COMMIT_MESSAGE : LocalTransactionState.ROLLBACK_MESSAGE;
            }
        });
        stage.started(producer);
        Object[][] all = {
            {"committed", LocalTransactionState.COMMIT_MESSAGE}, {"rolled back", LocalTransactionState.ROLLBACK_MESSAGE},
            {"asked, committed", LocalTransactionState.UNKNOW}, {"asked, rolled back", LocalTransactionState.UNKNOW},
        };
        TreeMap<String, String> states = new TreeMap<>();
        for (Object[] one : all) {
            Message m = stage.message((String) one[0]);
            states.put((String) one[0], producer.sendMessageInTransaction(m, one[1]).getLocalTransactionState().name());
        }
        Stage.found("states", states);
        Stage.Inbox inbox = consume(stage, stage.topic);
        inbox.await(2);
        Stage.until("the producer was asked", () -> asked.size() >= 2);
        Stage.found("asked", asked);
        producer.send(stage.message("plain"));
        inbox.await(3);
        Stage.found("messages", inbox.count(m -> Stage.body(m) + (m.getTransactionId() == null ? "" : " [transaction]")));
    }
}
