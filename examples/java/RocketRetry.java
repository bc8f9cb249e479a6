import java.nio.charset.StandardCharsets;
import java.util.concurrent.CountDownLatch;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.Message;

/**
 * A failed message is redelivered with increasing delays. This consumer sets the delay itself and gives up after the
 * third attempt. The message then moves to the group's dead-letter queue:
 * "duolog dlq show example-java-kitchen" lists it.
 *
 * The first retry of a new group can take up to 30 seconds, the interval at which the client discovers new topics.
 */
public class RocketRetry {
    static final int AFTER_ONE_SECOND = 1; // the first delay level
    static final int NEVER = -1; // send to the dead-letter queue

    public static void main(String[] args) throws Exception {
        String nameServer = System.getenv().getOrDefault("NAMESRV_ADDR", "127.0.0.1:9876");
        var waiter = new DefaultMQProducer("example-java-waiter");
        waiter.setNamesrvAddr(nameServer);
        waiter.setMqClientApiTimeout(10_000); // the 3 s default is short for a cold JVM
        waiter.setSendMsgTimeout(10_000);
        waiter.start();
        waiter.send(new Message("example-java-meals", "roast unicorn".getBytes(StandardCharsets.UTF_8)));

        var tries = new CountDownLatch(3);
        var kitchen = new DefaultMQPushConsumer("example-java-kitchen");
        kitchen.setNamesrvAddr(nameServer);
        kitchen.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
        kitchen.subscribe("example-java-meals", "*");
        kitchen.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
            var message = messages.get(0);
            int failed = message.getReconsumeTimes() + 1;
            context.setDelayLevelWhenNextConsume(failed < 3 ? AFTER_ONE_SECOND : NEVER);
            System.out.println(new String(message.getBody(), StandardCharsets.UTF_8) + ": failed " + failed + " times");
            tries.countDown();
            return ConsumeConcurrentlyStatus.RECONSUME_LATER;
        });
        kitchen.start();
        tries.await();
        Thread.sleep(2_000); // the client reports the result after the callback returns
        kitchen.shutdown();
        waiter.shutdown();
    }
}
