import java.util.List;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicBoolean;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.producer.LocalTransactionState;
import org.apache.rocketmq.client.producer.TransactionListener;
import org.apache.rocketmq.client.producer.TransactionMQProducer;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageExt;

/** Consumers that pop delayed, transactional and failed messages. */
final class PopKinds {
    private static void pop(Stage stage, long invisible, MessageListenerConcurrently listener) throws Exception {
        DefaultMQPushConsumer consumer = stage.consumer(stage.group, stage.topic, "*");
        DefaultMQPushConsumer.class.getMethod("setClientRebalance", boolean.class).invoke(consumer, false); // not available in older clients
        DefaultMQPushConsumer.class.getMethod("setPopInvisibleTime", long.class).invoke(consumer, invisible);
        consumer.registerMessageListener(listener);
        consumer.start();
    }

    private static void hang() {
        try {
            new CountDownLatch(1).await();
        } catch (InterruptedException e) {
            throw new IllegalStateException(e);
        }
    }

    /** After each message, reports all messages received so far. Runs until killed. */
    static void worker(Stage stage, String[] more) throws Exception {
        Stage.Inbox got = new Stage.Inbox();
        AtomicBoolean failed = new AtomicBoolean();
        pop(stage, 300_000, (messages, context) -> {
            got.add(messages);
            Stage.found("got", got.all().stream().map(m -> Stage.body(m) + ", " + m.getReconsumeTimes() + " times before").toArray());
            boolean fails = Stage.body(messages.get(0)).equals("fails once") && !failed.getAndSet(true);
            return fails ? ConsumeConcurrentlyStatus.RECONSUME_LATER : ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
        });
        hang();
    }

    /** Reports which messages arrived, but not how often: on a slow machine any invisible time may expire. */
    static void kinds(Stage stage, String[] more) throws Exception {
        Stage.Inbox got = new Stage.Inbox();
        AtomicBoolean early = new AtomicBoolean();
        pop(stage, 10_000, (messages, context) -> {
            MessageExt m = messages.get(0);
            if (Stage.body(m).equals("lapses") && m.getReconsumeTimes() == 0) {
                hang();
            }
            if (Stage.body(m).equals("later") && System.currentTimeMillis() - m.getBornTimestamp() < 4000) {
                early.set(true);
            }
            got.add(messages);
            return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
        });
        TransactionMQProducer producer = new TransactionMQProducer(stage.group + "-producers");
        producer.setTransactionListener(new TransactionListener() {
            public LocalTransactionState executeLocalTransaction(Message m, Object argument) {
                return Stage.body(m).startsWith("asked") ? LocalTransactionState.UNKNOW : outcome(m);
            }

            public LocalTransactionState checkLocalTransaction(MessageExt m) {
                return outcome(m);
            }
        });
        stage.started(producer).send(stage.message("lapses"));
        // Brokers send transaction checks only to registered producers. The method's return type differs in the 4.9 client, which this is compiled against.
        var instance = producer.getDefaultMQProducerImpl().getmQClientFactory();
        instance.getClass().getMethod("sendHeartbeatToAllBrokerWithLock").invoke(instance);
        Message later = stage.message("later");
        later.setDelayTimeLevel(2); // 5 s
        producer.send(later);
        for (String body : List.of("rolled back", "committed", "asked, rolled back", "asked, committed")) {
            producer.sendMessageInTransaction(stage.message(body), null);
        }
        Stage.until("four different messages have come", () -> got.count(Stage::body).size() >= 4);
        Stage.found("messages", got.count(Stage::body).keySet());
        Stage.found("early", early.get());
    }

    private static LocalTransactionState outcome(Message m) {
        return Stage.body(m).endsWith("committed") ? LocalTransactionState.COMMIT_MESSAGE : LocalTransactionState.ROLLBACK_MESSAGE;
    }
}
