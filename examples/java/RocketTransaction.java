import java.nio.charset.StandardCharsets;
import java.util.concurrent.CountDownLatch;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.producer.LocalTransactionState;
import org.apache.rocketmq.client.producer.TransactionListener;
import org.apache.rocketmq.client.producer.TransactionMQProducer;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageExt;

/** A transactional message is visible to consumers only if the shop's local transaction succeeds. */
public class RocketTransaction {
    /** The shop's local database. */
    static final class Database implements TransactionListener {
        @Override
        public LocalTransactionState executeLocalTransaction(Message message, Object order) {
            return order.equals("paid") ? LocalTransactionState.COMMIT_MESSAGE : LocalTransactionState.ROLLBACK_MESSAGE;
        }

        @Override
        public LocalTransactionState checkLocalTransaction(MessageExt message) {
            return LocalTransactionState.COMMIT_MESSAGE; // the broker received no decision: check the database
        }
    }

    public static void main(String[] args) throws Exception {
        String nameServer = System.getenv().getOrDefault("NAMESRV_ADDR", "127.0.0.1:9876");
        var shop = new TransactionMQProducer("example-java-transactions");
        shop.setNamesrvAddr(nameServer);
        shop.setTransactionListener(new Database());
        shop.setMqClientApiTimeout(10_000); // the 3 s default is short for a cold JVM
        shop.setSendMsgTimeout(10_000);
        shop.start();
        for (String state : new String[] {"void", "paid"}) {
            var message = new Message("example-java-transaction", ("the order is " + state).getBytes(StandardCharsets.UTF_8));
            System.out.println(state + ": " + shop.sendMessageInTransaction(message, state).getLocalTransactionState());
        }
        var seen = new CountDownLatch(1);
        var delivery = new DefaultMQPushConsumer("example-java-delivery");
        delivery.setNamesrvAddr(nameServer);
        delivery.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
        delivery.subscribe("example-java-transaction", "*");
        delivery.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
            messages.forEach(m -> System.out.println(new String(m.getBody(), StandardCharsets.UTF_8)));
            seen.countDown();
            return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
        });
        delivery.start();
        seen.await();
        delivery.shutdown();
        shop.shutdown();
    }
}
