import java.nio.charset.StandardCharsets;
import java.util.concurrent.CountDownLatch;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.Message;

/** The Apache RocketMQ client sends delayed messages with millisecond precision. */
public class RocketDelay {
    public static void main(String[] args) throws Exception {
        String nameServer = System.getenv().getOrDefault("NAMESRV_ADDR", "127.0.0.1:9876");
        var shop = new DefaultMQProducer("example-java-reminders");
        shop.setNamesrvAddr(nameServer);
        shop.setMqClientApiTimeout(10_000); // the 3 s default is short for a cold JVM
        shop.setSendMsgTimeout(10_000);
        shop.start();
        long sent = System.currentTimeMillis();
        var reminder = new Message("example-java-rocketmq-delay", "remind me".getBytes(StandardCharsets.UTF_8));
        reminder.setDelayTimeMs(1500);
        shop.send(reminder);
        var due = new CountDownLatch(1);
        var consumer = new DefaultMQPushConsumer("example-java-reminded");
        consumer.setNamesrvAddr(nameServer);
        consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
        consumer.subscribe("example-java-rocketmq-delay", "*");
        consumer.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
            messages.forEach(m -> System.out.println(new String(m.getBody(), StandardCharsets.UTF_8) + ", after "
                + (System.currentTimeMillis() - sent) + " ms"));
            due.countDown();
            return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
        });
        consumer.start();
        due.await();
        consumer.shutdown();
        shop.shutdown();
    }
}
