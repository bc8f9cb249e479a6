import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.CountDownLatch;
import org.apache.rocketmq.client.apis.ClientConfiguration;
import org.apache.rocketmq.client.apis.ClientServiceProvider;
import org.apache.rocketmq.client.apis.consumer.ConsumeResult;
import org.apache.rocketmq.client.apis.consumer.FilterExpression;

/** The RocketMQ 5 gRPC client sends messages with tags and keys, and a push consumer filters them by tag. */
public class GrpcGroup {
    public static void main(String[] args) throws Exception {
        var provider = ClientServiceProvider.loadService();
        var node = ClientConfiguration.newBuilder().setEndpoints(System.getenv().getOrDefault("GRPC", "127.0.0.1:8081"))
            .setRequestTimeout(Duration.ofSeconds(30)).build(); // the 3 s default is short for a cold JVM

        var shop = provider.newProducerBuilder().setClientConfiguration(node).setTopics("example-java-grpc").build();
        for (String state : new String[] {"open", "paid", "sent"}) {
            var sent = shop.send(provider.newMessageBuilder().setTopic("example-java-grpc").setTag(state).setKeys("order-42")
                .setBody("42 EUR".getBytes(StandardCharsets.UTF_8)).build());
            System.out.println("stored as " + sent.getMessageId());
        }

        var arrived = new CountDownLatch(2);
        var billing = provider.newPushConsumerBuilder().setClientConfiguration(node).setConsumerGroup("example-java-grpc-accounts")
            .setSubscriptionExpressions(Map.of("example-java-grpc", new FilterExpression("paid || sent")))
            .setMessageListener(m -> {
                System.out.println(m.getKeys().iterator().next() + " is " + m.getTag().orElseThrow());
                arrived.countDown();
                return ConsumeResult.SUCCESS; // FAILURE retries, then moves it to %DLQ%example-java-grpc-accounts
            }).build();
        arrived.await();
        billing.close();
        shop.close();
    }
}
