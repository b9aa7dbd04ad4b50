import java.time.Duration;
import java.util.*;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.*;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.kstream.JoinWindows;

/** Joins each record of `orders` with its record of `payments`, and counts the pairs by their last digit into `counts`. */
public class Join {
    public static void main(String[] arguments) throws InterruptedException {
        var builder = new StreamsBuilder();
        var payments = builder.<String, String>stream("payments").selectKey((key, number) -> number);
        builder.<String, String>stream("orders")
            .join(payments, (order, payment) -> order, JoinWindows.ofTimeDifferenceWithNoGrace(Duration.ofHours(1)))
            .groupBy((key, number) -> number.substring(number.length() - 1))
            .count()
            .toStream()
            .mapValues((digit, count) -> digit + " " + count)
            .to("counts");
        var settings = new Properties();
        settings.putAll(Map.of("bootstrap.servers", arguments[0], "state.dir", arguments[1], "group.protocol", arguments[2],
            "application.server", arguments[3], "application.id", "join", "processing.guarantee", "exactly_once_v2",
            "default.key.serde", Serdes.StringSerde.class, "default.value.serde", Serdes.StringSerde.class,
            // With the cache disabled every update of a count is written, so a duplicate or missing update is visible.
            "statestore.cache.max.bytes", 0, "replication.factor", 3));
        settings.putAll(Map.of("commit.interval.ms", 500, "session.timeout.ms", 10_000));
        var streams = new KafkaStreams(builder.build(), settings);
        streams.setUncaughtExceptionHandler(failure -> {
            System.out.println("fails: " + failure + " because of " + failure.getCause());
            return StreamThreadExceptionResponse.REPLACE_THREAD;
        });
        Runtime.getRuntime().addShutdownHook(new Thread(streams::close));
        streams.start();
        while (true) {
            Thread.sleep(1000);
            if (streams.state() == KafkaStreams.State.RUNNING) {
                var all = streams.metadataForAllStreamsClients();
                int partitions = all.stream().mapToInt(it -> it.topicPartitions().size()).sum();
                System.out.println("knows " + all.size() + " endpoints with " + partitions + " partitions");
            }
        }
    }
}
