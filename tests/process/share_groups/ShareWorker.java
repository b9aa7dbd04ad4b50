// A worker of a share group: BOOTSTRAP TOPIC GROUP EVENTS. It writes the events that history.rs describes.

import java.io.FileOutputStream;
import java.io.PrintStream;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

public class ShareWorker {
    static final int POLLS_BUFFERED = 4;
    static final long HANG_MS = 4_000;

    public static void main(String[] args) throws Exception {
        Map<String, Object> config = Map.of(
            "bootstrap.servers", args[0], "group.id", args[2], "share.acknowledgement.mode", "explicit", "max.poll.records", 20);
        var consumer = new KafkaShareConsumer<>(config, new StringDeserializer(), new StringDeserializer());
        var events = new PrintStream(new FileOutputStream(args[3]), true);
        var random = new Random(args[3].hashCode());
        var polls = new ArrayDeque<Long>();
        consumer.subscribe(List.of(args[1]));
        while (true) {
            polls.add(System.currentTimeMillis());
            long since = polls.size() > POLLS_BUFFERED ? polls.remove() : polls.peek();
            var records = consumer.poll(Duration.ofMillis(100));
            for (var record : records) {
                events.println(event("received", record) + " " + since);
            }
            if (records.isEmpty()) {
                continue;
            }
            Thread.sleep(random.nextInt(100) == 0 ? HANG_MS : 10);
            var accepted = new ArrayList<ConsumerRecord<String, String>>();
            for (var record : records) {
                AcknowledgeType type = decide(record.key(), random.nextInt(100));
                events.println(event(type.name().toLowerCase(), record));
                consumer.acknowledge(record, type);
                if (type == AcknowledgeType.ACCEPT) {
                    accepted.add(record);
                }
            }
            consumer.commitSync(Duration.ofSeconds(15)).forEach((partition, error) -> accepted.stream()
                .filter(record -> record.partition() == partition.partition() && error.equals(Optional.empty()))
                .forEach(record -> events.println(event("confirmed", record))));
        }
    }

    static AcknowledgeType decide(String key, int percentile) {
        if (key.startsWith("poison") || percentile < 5) {
            return AcknowledgeType.RELEASE;
        }
        return percentile == 5 ? AcknowledgeType.REJECT : AcknowledgeType.ACCEPT;
    }

    static String event(String kind, ConsumerRecord<String, String> record) {
        return kind + " " + record.partition() + " " + record.offset() + " " + System.currentTimeMillis();
    }
}
