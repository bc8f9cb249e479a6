import com.fasterxml.jackson.databind.ObjectMapper;
import java.util.LinkedHashSet;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.spring.annotation.ConsumeMode;
import org.apache.rocketmq.spring.annotation.RocketMQMessageListener;
import org.apache.rocketmq.spring.annotation.SelectorType;
import org.apache.rocketmq.spring.autoconfigure.RocketMQAutoConfiguration;
import org.apache.rocketmq.spring.core.RocketMQListener;
import org.apache.rocketmq.spring.core.RocketMQLocalRequestCallback;
import org.apache.rocketmq.spring.core.RocketMQPushConsumerLifecycleListener;
import org.apache.rocketmq.spring.core.RocketMQReplyListener;
import org.apache.rocketmq.spring.core.RocketMQTemplate;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.ImportAutoConfiguration;
import org.springframework.context.ApplicationContext;
import org.springframework.context.annotation.Import;
import org.springframework.messaging.support.MessageBuilder;

/** A Spring Boot application with rocketmq-spring's listeners and its template. The properties "orders" and "questions" name topics that exist. */
@ImportAutoConfiguration(RocketMQAutoConfiguration.class)
@Import({Shop.Patient.class, Shop.All.class, Shop.ByTag.class, Shop.BySql.class, Shop.Prices.class})
public class Shop {
    /** Timeout in ms, long enough for a busy machine. */
    static final int PATIENCE = 240_000;

    /** The producer's 3 s route timeout is not configurable, and a new JVM may need longer. */
    public static class Patient implements BeanPostProcessor {
        @Override
        public Object postProcessBeforeInitialization(Object bean, String name) {
            if (bean instanceof DefaultMQProducer producer) {
                producer.setMqClientApiTimeout(PATIENCE);
            }
            return bean;
        }
    }

    public static class Listener implements RocketMQPushConsumerLifecycleListener {
        final BlockingQueue<String> got = new LinkedBlockingQueue<>();

        @Override
        public void prepareStart(DefaultMQPushConsumer consumer) {
            consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
            consumer.setMqClientApiTimeout(PATIENCE);
        }

        /** Returns the given number of distinct messages, in arrival order. */
        Set<String> await(int count) throws InterruptedException {
            Set<String> all = new LinkedHashSet<>();
            while (all.size() < count) {
                String next = got.poll(PATIENCE, TimeUnit.MILLISECONDS);
                if (next == null) {
                    throw new IllegalStateException(getClass() + " got only " + all);
                }
                all.add(next);
            }
            return all;
        }
    }

    @RocketMQMessageListener(topic = "${orders}", consumerGroup = "${orders}-all")
    public static class All extends Listener implements RocketMQListener<String> {
        @Override
        public void onMessage(String order) {
            got.add(order);
        }
    }

    @RocketMQMessageListener(topic = "${orders}", consumerGroup = "${orders}-tag", selectorExpression = "odd", consumeMode = ConsumeMode.ORDERLY)
    public static class ByTag extends Listener implements RocketMQListener<String> {
        @Override
        public void onMessage(String order) {
            got.add(order);
        }
    }

    @RocketMQMessageListener(topic = "${orders}", consumerGroup = "${orders}-sql", selectorType = SelectorType.SQL92,
            selectorExpression = "euros >= 20 AND TAGS = 'even'", consumeThreadNumber = 1)
    public static class BySql extends Listener implements RocketMQListener<String> {
        @Override
        public void onMessage(String order) {
            got.add(order);
        }
    }

    @RocketMQMessageListener(topic = "${questions}", consumerGroup = "${questions}-prices", replyTimeout = PATIENCE)
    public static class Prices extends Listener implements RocketMQReplyListener<String, String> {
        @Override
        public String onMessage(String article) {
            return article + " costs 3";
        }
    }

    public static void main(String[] args) {
        try {
            ApplicationContext context = SpringApplication.run(Shop.class, args);
            ask(context.getBean(RocketMQTemplate.class), context.getEnvironment().getProperty("questions"));
            order(context, context.getEnvironment().getProperty("orders"));
        } catch (Throwable e) {
            e.printStackTrace();
            Runtime.getRuntime().halt(1);
        }
        Runtime.getRuntime().halt(0); // client threads would keep the process alive
    }

    static void order(ApplicationContext context, String topic) throws Exception {
        for (int i = 0; i < 6; i++) {
            context.getBean(RocketMQTemplate.class).syncSendOrderly(topic + (i % 2 == 0 ? ":even" : ":odd"),
                    MessageBuilder.withPayload("o" + i).setHeader("euros", 10 * i).build(), "one customer", PATIENCE);
        }
        found("all", new TreeSet<>(context.getBean(All.class).await(6)));
        found("by tag, in order", context.getBean(ByTag.class).await(3));
        found("by SQL", new TreeSet<>(context.getBean(BySql.class).await(2)));
    }

    static void ask(RocketMQTemplate template, String topic) throws Exception {
        found("reply", template.<String>sendAndReceive(topic, "tea", String.class, PATIENCE));
        CompletableFuture<String> reply = new CompletableFuture<>();
        template.sendAndReceive(topic, "rice", new RocketMQLocalRequestCallback<String>() {
            @Override
            public void onSuccess(String price) {
                reply.complete(price);
            }

            @Override
            public void onException(Throwable e) {
                reply.completeExceptionally(e);
            }
        }, PATIENCE);
        found("reply by callback", reply.get());
    }

    static void found(String name, Object value) throws Exception {
        System.out.println("=\t" + name + "\t" + new ObjectMapper().writeValueAsString(value));
    }
}
