import java.util.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.serialization.*;

/** Lets a transaction time out before each kind of request, aborts it, and commits the name of that request with the same producer. */
public class TimedOut {
    static String topic;

    public static void main(String[] arguments) throws Exception {
        topic = arguments[1];
        var failed = false;
        for (var step : List.of("commit", "abort", "send", "send-elsewhere", "offsets")) {
            try {
                System.out.println(step + ": continues after " + run(arguments[0], step));
            } catch (KafkaException | IllegalStateException fatal) {
                System.out.println(step + ": FATAL " + fatal + " because of " + fatal.getCause());
                failed = true;
            }
        }
        System.exit(failed ? 1 : 0);
    }

    static List<String> run(String bootstrap, String step) throws Exception {
        Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap, "transactional.id", step, "transaction.timeout.ms", 2000);
        try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
             var admin = Admin.create(Map.of("bootstrap.servers", bootstrap));
             var consumer = new KafkaConsumer<>(Map.<String, Object>of("bootstrap.servers", bootstrap, "group.id", step),
                 new StringDeserializer(), new StringDeserializer())) {
            producer.initTransactions();
            producer.beginTransaction();
            send(producer, 0, "aborted");
            while (admin.describeTransactions(List.of(step)).description(step).get().state() != TransactionState.COMPLETE_ABORT) {
                Thread.sleep(100);
            }

            var errors = new ArrayList<String>();
            try {
                switch (step) {
                    case "send" -> send(producer, 0, "late");
                    case "send-elsewhere" -> send(producer, 1, "late");
                    case "offsets" -> producer.sendOffsetsToTransaction(
                        Map.of(new TopicPartition(topic, 0), new OffsetAndMetadata(1)), consumer.groupMetadata());
                    default -> { }
                }
                if (!step.equals("abort")) {
                    producer.commitTransaction();
                    throw new IllegalStateException("the commit has succeeded");
                }
            } catch (KafkaException error) {
                errors.add(name(error));
            }
            producer.abortTransaction();

            // On a busy machine, the next transaction may time out too.
            while (errors.size() < 10) {
                producer.beginTransaction();
                try {
                    send(producer, 0, step);
                    producer.commitTransaction();
                    return errors;
                } catch (KafkaException error) {
                    errors.add(name(error));
                    producer.abortTransaction();
                }
            }
            throw new IllegalStateException("no commit succeeds: " + errors);
        }
    }

    static void send(Producer<String, String> producer, int partition, String value) {
        producer.send(new ProducerRecord<>(topic, partition, null, value));
        producer.flush();
    }

    static String name(Throwable error) {
        return error.getCause() == null ? error.getClass().getSimpleName() : name(error.getCause());
    }
}
