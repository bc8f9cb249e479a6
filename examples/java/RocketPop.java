import java.nio.charset.StandardCharsets;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicBoolean;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageRequestMode;

/**
 * Two POP consumers share all queues: each message is leased to one of them. One consumer stalls on its first message
 * and the other processes the rest. With pull consumers, the stalled consumer's queues would be blocked.
 */
public class RocketPop {
    public static void main(String[] args) throws Exception {
        String nameServer = System.getenv().getOrDefault("NAMESRV_ADDR", "127.0.0.1:9876");
        var depot = new DefaultMQProducer("example-java-depot");
        depot.setNamesrvAddr(nameServer);
        depot.setMqClientApiTimeout(10_000); // the 3 s default is short for a cold JVM
        depot.setSendMsgTimeout(10_000);
        depot.start();
        var sent = depot.send(new Message("example-java-parcels", "to the castle".getBytes(StandardCharsets.UTF_8)));

        // The same as: mqadmin setConsumeMode -c duolog -t example-java-parcels -g example-java-couriers -m POP
        var factory = depot.getDefaultMQProducerImpl().getMqClientFactory();
        factory.getMQClientAPIImpl().setMessageRequestMode(factory.findBrokerAddressInPublish(sent.getMessageQueue().getBrokerName()),
            "example-java-parcels", "example-java-couriers", MessageRequestMode.POP, 0, 10_000);

        var sleeps = new AtomicBoolean(true);
        var awake = new CountDownLatch(1);
        var parcels = ConcurrentHashMap.<String>newKeySet();
        var delivered = new Semaphore(0);
        var couriers = new DefaultMQPushConsumer[2];
        for (int i = 0; i < couriers.length; i++) {
            var courier = couriers[i] = new DefaultMQPushConsumer("example-java-couriers");
            courier.setNamesrvAddr(nameServer);
            courier.setInstanceName("courier-" + i);
            courier.setClientRebalance(false); // the broker assigns queues and the consume mode
            courier.setPopBatchNums(1);
            courier.setPopThresholdForQueue(0); // do not prefetch while a message is in flight
            courier.setConsumeThreadMin(1);
            courier.setConsumeThreadMax(1);
            courier.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
            courier.subscribe("example-java-parcels", "*");
            courier.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
                if (sleeps.getAndSet(false)) {
                    try {
                        awake.await();
                    } catch (InterruptedException e) {
                        return ConsumeConcurrentlyStatus.RECONSUME_LATER;
                    }
                }
                String parcel = new String(messages.get(0).getBody(), StandardCharsets.UTF_8);
                if (parcels.add(parcel)) { // a message held for over a minute is redelivered
                    System.out.println("delivered " + parcel);
                    delivered.release();
                }
                return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
            });
            courier.start();
        }
        for (int i = 1; i < 6; i++) {
            depot.send(new Message("example-java-parcels", ("to house " + i).getBytes(StandardCharsets.UTF_8)));
        }
        delivered.acquire(5);
        awake.countDown();
        delivered.acquire();
        Thread.sleep(2_000); // the client reports the result after the callback returns
        for (var courier : couriers) {
            courier.shutdown();
        }
        depot.shutdown();
        System.exit(0); // the client leaves its POP threads running
    }
}
