import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.serialization.*;

/**
 * One of several members that copy `input` to `output` exactly once, each record to the partition with the same number.
 * Every tenth transaction is aborted on purpose. The arguments are the bootstrap servers and the member's name.
 */
public class GroupCopier implements ConsumerRebalanceListener {
    public static void main(String[] arguments) {
        while (true) {
            try {
                copy(arguments[0], arguments[1]);
            } catch (KafkaException failure) {
                // The new producer aborts the open transaction, and the new consumer resumes from the committed offsets.
                System.out.println("restarts after " + failure.getClass().getSimpleName());
                failure.printStackTrace();
            }
        }
    }

    static void copy(String bootstrap, String name) {
        Map<String, Object> writing = Map.of("bootstrap.servers", bootstrap, "transactional.id", name);
        Map<String, Object> reading = Map.of("bootstrap.servers", bootstrap, "group.id", "copiers", "group.protocol", "consumer",
            "client.id", name, "isolation.level", "read_committed", "enable.auto.commit", false, "auto.offset.reset", "earliest");
        try (var producer = new KafkaProducer<>(writing, new StringSerializer(), new StringSerializer());
             var consumer = new KafkaConsumer<>(reading, new StringDeserializer(), new StringDeserializer())) {
            producer.initTransactions();
            // A listener runs inside `poll`, so no partition is revoked during a transaction.
            consumer.subscribe(List.of("input"), new GroupCopier());
            for (long count = 1; ; ) {
                var records = consumer.poll(Duration.ofMillis(100));
                if (records.isEmpty()) continue;
                producer.beginTransaction();
                for (var record : records) producer.send(new ProducerRecord<>("output", record.partition(), record.key(), record.value()));
                producer.sendOffsetsToTransaction(records.nextOffsets(), consumer.groupMetadata());
                if (count++ % 10 == 0) {
                    producer.flush();
                    producer.abortTransaction();
                    for (var partition : records.partitions()) consumer.seek(partition, records.records(partition).get(0).offset());
                } else {
                    producer.commitTransaction();
                    System.out.println("committed");
                }
            }
        }
    }

    @Override
    public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
        System.out.println("assigned " + partitions);
    }

    @Override
    public void onPartitionsRevoked(Collection<TopicPartition> partitions) {
        System.out.println("revoked " + partitions);
    }
}
