import java.nio.charset.StandardCharsets;
import java.util.concurrent.CountDownLatch;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.Message;

/** The Apache RocketMQ client sends messages with tags and keys, and a push consumer filters them by tag. */
public class RocketGroup {
    public static void main(String[] args) throws Exception {
        String nameServer = System.getenv().getOrDefault("NAMESRV_ADDR", "127.0.0.1:9876");
        var shop = new DefaultMQProducer("example-java-shop");
        shop.setNamesrvAddr(nameServer);
        shop.setMqClientApiTimeout(10_000); // the 3 s default is short for a cold JVM
        shop.setSendMsgTimeout(10_000);
        shop.start();
        for (String state : new String[] {"open", "paid", "sent"}) {
            var message = new Message("example-java-rocketmq", state, "order-42", "42 EUR".getBytes(StandardCharsets.UTF_8));
            System.out.println("stored as " + shop.send(message).getOffsetMsgId());
        }
        var wanted = new CountDownLatch(2);
        var billing = new DefaultMQPushConsumer("example-java-accounts");
        billing.setNamesrvAddr(nameServer);
        billing.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
        billing.subscribe("example-java-rocketmq", "paid || sent");
        billing.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
            messages.forEach(m -> {
                System.out.println(m.getKeys() + " is " + m.getTags());
                wanted.countDown();
            });
            return ConsumeConcurrentlyStatus.CONSUME_SUCCESS; // RECONSUME_LATER retries, then dead-letters them
        });
        billing.start();
        wanted.await();
        billing.shutdown();
        shop.shutdown();
    }
}
