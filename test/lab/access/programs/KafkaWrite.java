import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import javax.security.auth.callback.Callback;
import javax.security.auth.callback.UnsupportedCallbackException;
import javax.security.auth.login.AppConfigurationEntry;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.DescribeTopicsOptions;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.errors.SslAuthenticationException;
import org.apache.kafka.common.errors.TimeoutException;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.security.auth.AuthenticateCallbackHandler;
import org.apache.kafka.common.security.oauthbearer.OAuthBearerToken;
import org.apache.kafka.common.security.oauthbearer.OAuthBearerTokenCallback;
import org.apache.kafka.common.serialization.StringSerializer;

/** Runs the attempts on standard input with Kafka's Java client. See ../clients.go for the format. */
public class KafkaWrite {
    public static void main(String[] args) throws Exception {
        var pool = Executors.newFixedThreadPool(12);
        List<Future<Integer>> codes = new ArrayList<>();
        for (String line : new String(System.in.readAllBytes()).split("\n")) {
            String[] t = line.split("\t");
            codes.add(pool.submit(() -> write(config(args[0], args[1], t[1], t[2].equals("true"), t[3], t[4]), t[5], t[0], Integer.parseInt(t[6]))));
        }
        pool.shutdown();
        for (Future<Integer> code : codes) {
            System.out.println("= " + code.get());
        }
    }

    static Map<String, Object> config(String user, String authority, String address, boolean tls, String mechanism, String secret) {
        String protocol = tls ? "SSL" : "PLAINTEXT";
        Map<String, Object> config = new HashMap<>(Map.of("bootstrap.servers", address, "security.protocol", protocol, "ssl.truststore.type", "PEM",
                "ssl.truststore.location", authority, "metric.reporters", "", "reconnect.backoff.ms", 1000));
        if (secret.isEmpty()) {
            return config;
        }
        if (mechanism.equals("certificate")) {
            config.putAll(Map.of("ssl.keystore.type", "PEM", "ssl.keystore.location", secret));
            return config;
        }
        String module = Map.of("PLAIN", "plain.Plain", "OAUTHBEARER", "oauthbearer.OAuthBearer").getOrDefault(mechanism, "scram.Scram");
        config.putAll(Map.of("security.protocol", "SASL_" + protocol, "sasl.mechanism", mechanism, "sasl.jaas.config",
                "org.apache.kafka.common.security.%sLoginModule required username=\"%s\" password=\"%s\";".formatted(module, user, secret)));
        if (mechanism.equals("OAUTHBEARER")) {
            config.put("sasl.login.callback.handler.class", GivenToken.class);
        }
        return config;
    }

    /** Describes the topic first, because a producer waits for an unknown topic until it times out. */
    static int write(Map<String, Object> config, String topic, String message, int patience) throws InterruptedException {
        Admin admin = Admin.create(config);
        try {
            admin.describeTopics(List.of(topic), new DescribeTopicsOptions().timeoutMs(patience)).allTopicNames().get();
            try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
                producer.send(new ProducerRecord<>(topic, message)).get();
            }
            return 0;
        } catch (ExecutionException e) {
            Throwable cause = e.getCause();
            return cause instanceof TimeoutException || cause instanceof SslAuthenticationException ? -1 : Errors.forException(cause).code();
        } finally {
            admin.close(Duration.ZERO);
        }
    }

    record Token(String value, Set<String> scope, long lifetimeMs, String principalName, Long startTimeMs) implements OAuthBearerToken {}

    /** Presents the password as a bearer token, regardless of its expiry. */
    public static class GivenToken implements AuthenticateCallbackHandler {
        Token token;

        public void configure(Map<String, ?> config, String mechanism, List<AppConfigurationEntry> entries) {
            Map<String, ?> given = entries.get(0).getOptions();
            token = new Token((String) given.get("password"), Set.of(), System.currentTimeMillis() + 3_600_000, (String) given.get("username"), null);
        }

        public void handle(Callback[] callbacks) throws UnsupportedCallbackException {
            if (!(callbacks[0] instanceof OAuthBearerTokenCallback asked)) {
                throw new UnsupportedCallbackException(callbacks[0]);
            }
            asked.token(token);
        }

        public void close() {}
    }
}
