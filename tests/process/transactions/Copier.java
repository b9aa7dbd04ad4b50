import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.serialization.*;

/** Copies `numbers` to `copied-by-java`, with the offsets in the transaction. Every tenth transaction is aborted on purpose. */
public class Copier {
    public static void main(String[] arguments) {
        while (true) {
            try {
                copy(arguments[0]);
            } catch (KafkaException failure) {
                // New clients fence the old ones, and resume from the committed offsets.
                System.out.println("begins anew: " + failure.getClass().getSimpleName());
                failure.printStackTrace();
            }
        }
    }

    static void copy(String bootstrap) {
        Map<String, Object> writing = Map.of("bootstrap.servers", bootstrap, "transactional.id", "java");
        Map<String, Object> reading = Map.of("bootstrap.servers", bootstrap, "group.id", "java", "group.instance.id", "only",
            "isolation.level", "read_committed", "enable.auto.commit", false, "auto.offset.reset", "earliest");
        try (var producer = new KafkaProducer<>(writing, new StringSerializer(), new StringSerializer());
             var consumer = new KafkaConsumer<>(reading, new StringDeserializer(), new StringDeserializer())) {
            producer.initTransactions();
            consumer.subscribe(List.of("numbers"));
            for (long count = 1; ; ) {
                var records = consumer.poll(Duration.ofMillis(100));
                if (records.isEmpty()) continue;
                boolean aborts = count++ % 10 == 0;
                producer.beginTransaction();
                for (var record : records) {
                    String value = (aborts ? "aborted " : "copy of ") + record.value();
                    producer.send(new ProducerRecord<>("copied-by-java", Integer.parseInt(record.value()) % 3, record.key(), value));
                }
                producer.sendOffsetsToTransaction(records.nextOffsets(), consumer.groupMetadata());
                if (aborts) {
                    producer.flush();
                    producer.abortTransaction();
                    for (var partition : records.partitions()) consumer.seek(partition, records.records(partition).get(0).offset());
                } else {
                    producer.commitTransaction();
                }
            }
        }
    }
}
