import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.Properties;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

/** Writes each line of its input to the topic `orders`, and prints `ok` or the error. Arguments: BOOTSTRAP [TRANSACTIONAL_ID]. */
public class LineProducer {
    public static void main(String[] arguments) throws Exception {
        boolean isTransactional = arguments.length > 1;
        Properties config = new Properties();
        config.put("bootstrap.servers", arguments[0]);
        if (isTransactional) {
            config.put("transactional.id", arguments[1]);
        }
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        try (KafkaProducer<String, String> producer =
                new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
            if (isTransactional) {
                producer.initTransactions();
            }
            for (String line = input.readLine(); line != null; line = input.readLine()) {
                System.out.println(send(producer, isTransactional, line));
            }
        }
    }

    private static String send(KafkaProducer<String, String> producer, boolean isTransactional, String value) {
        try {
            if (isTransactional) {
                producer.beginTransaction();
            }
            producer.send(new ProducerRecord<>("orders", 0, null, value)).get();
            if (isTransactional) {
                producer.commitTransaction();
            }
            return "ok";
        } catch (Exception error) {
            String result = (error.getCause() == null ? error : error.getCause()).toString().replace('\n', ' ');
            if (isTransactional) {
                try {
                    producer.abortTransaction();
                } catch (RuntimeException fatal) {
                    result += " (fatal)";
                }
            }
            return result;
        }
    }
}
