import java.nio.charset.StandardCharsets;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.CountDownLatch;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeOrderlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerOrderly;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.selector.SelectMessageQueueByHash;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.Message;

/**
 * Messages of one order go to one queue, and an orderly consumer processes each queue sequentially. The events of
 * one order stay in sequence while different orders are processed in parallel.
 */
public class RocketOrdered {
    public static void main(String[] args) throws Exception {
        String nameServer = System.getenv().getOrDefault("NAMESRV_ADDR", "127.0.0.1:9876");
        var shop = new DefaultMQProducer("example-java-steps");
        shop.setNamesrvAddr(nameServer);
        shop.setMqClientApiTimeout(10_000); // the 3 s default is short for a cold JVM
        shop.setSendMsgTimeout(10_000);
        shop.start();
        for (String step : new String[] {"opened", "paid", "sent"}) {
            for (String order : new String[] {"order-1", "order-2"}) {
                var message = new Message("example-java-steps", "", order, step.getBytes(StandardCharsets.UTF_8));
                shop.send(message, new SelectMessageQueueByHash(), order);
            }
        }
        Map<String, String> seen = new TreeMap<>();
        var all = new CountDownLatch(6);
        var history = new DefaultMQPushConsumer("example-java-history");
        history.setNamesrvAddr(nameServer);
        history.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
        history.subscribe("example-java-steps", "*");
        history.registerMessageListener((MessageListenerOrderly) (messages, context) -> {
            synchronized (seen) {
                messages.forEach(m -> seen.merge(m.getKeys(), " " + new String(m.getBody(), StandardCharsets.UTF_8), String::concat));
            }
            messages.forEach(m -> all.countDown());
            return ConsumeOrderlyStatus.SUCCESS;
        });
        history.start();
        all.await();
        seen.forEach((order, steps) -> System.out.println(order + " was" + steps));
        history.shutdown();
        shop.shutdown();
        System.exit(0); // an orderly consumer leaves a thread behind
    }
}
