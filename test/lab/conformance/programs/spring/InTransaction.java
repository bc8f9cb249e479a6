import java.util.Map;
import org.apache.kafka.common.serialization.StringSerializer;
import org.springframework.kafka.core.DefaultKafkaProducerFactory;
import org.springframework.kafka.core.KafkaTemplate;

/** Spring's KafkaTemplate commits some transactions and aborts others. Arguments: ADDRESS TOPIC TRANSACTIONS; every third one fails. */
public class InTransaction {
    public static void main(String[] args) throws Exception {
        var factory = new DefaultKafkaProducerFactory<String, String>(
            Map.of("bootstrap.servers", args[0]), new StringSerializer(), new StringSerializer());
        factory.setTransactionIdPrefix(args[1] + "-");
        var template = new KafkaTemplate<>(factory);
        for (int i = 0; i < Integer.parseInt(args[2]); i++) {
            int number = i;
            try {
                template.executeInTransaction(transaction -> {
                    transaction.send(args[1], 0, null, number + " first");
                    transaction.send(args[1], 1, null, number + " second");
                    if (number % 3 == 2) {
                        transaction.flush(); // so that the aborted records reach the broker
                        throw new IllegalStateException("changed its mind");
                    }
                    return null;
                });
            } catch (IllegalStateException e) {
                if (!"changed its mind".equals(e.getMessage())) {
                    throw e;
                }
            }
        }
        factory.destroy();
    }
}
