import java.io.*;
import java.nio.charset.StandardCharsets;
import java.nio.file.*;
import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;

/** A group member that reports what it owns and reads. `member.rs` describes the arguments, and `events.rs` the lines. */
public class Member implements ConsumerRebalanceListener {
    private final String name;
    private final OutputStream events;

    Member(String name, Path dir) throws IOException {
        this.name = name;
        this.events = new FileOutputStream(dir.resolve("events").toFile(), true);
    }

    public static void main(String[] arguments) throws IOException {
        String bootstrap = arguments[0], topic = arguments[1], group = arguments[2], protocol = arguments[3], name = arguments[4];
        Path dir = Path.of(arguments[5]);
        var config = new HashMap<String, Object>(Map.of("bootstrap.servers", bootstrap, "group.id", group, "client.id", name,
            "group.protocol", protocol, "auto.offset.reset", "earliest", "auto.commit.interval.ms", 1000));
        if (protocol.equals("classic")) {
            config.put("partition.assignment.strategy", RangeAssignor.class.getName());
            config.put("heartbeat.interval.ms", 500);
        }
        var member = new Member(name, dir);
        try (var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(topic), member);
            while (!Files.exists(dir.resolve(name + ".leave"))) {
                for (var record : consumer.poll(Duration.ofMillis(100))) member.report("read", record.value().split(":")[1]);
            }
        }
    }

    @Override
    public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
        partitions.forEach(it -> report("assigned", it.partition()));
    }

    @Override
    public void onPartitionsRevoked(Collection<TopicPartition> partitions) {
        partitions.forEach(it -> report("revoked", it.partition()));
    }

    @Override
    public void onPartitionsLost(Collection<TopicPartition> partitions) {
        partitions.forEach(it -> report("lost", it.partition()));
    }

    private void report(String kind, Object number) {
        try {
            events.write((name + " " + kind + " " + number + "\n").getBytes(StandardCharsets.UTF_8));
        } catch (IOException failure) {
            throw new UncheckedIOException(failure);
        }
    }
}
