import java.util.*;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.*;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;

/** Counts `numbers` by their last digit into `counts`, using a repartition topic and a state store with a changelog. */
public class Count {
    public static void main(String[] arguments) {
        var builder = new StreamsBuilder();
        builder.<String, String>stream("numbers")
            .groupBy((key, number) -> number.substring(number.length() - 1))
            .count()
            .toStream()
            .mapValues((digit, count) -> digit + " " + count)
            .to("counts");
        var settings = new Properties();
        settings.putAll(Map.of("bootstrap.servers", arguments[0], "state.dir", arguments[1], "application.id", "count",
            "processing.guarantee", "exactly_once_v2", "group.instance.id", "only",
            "default.key.serde", Serdes.StringSerde.class, "default.value.serde", Serdes.StringSerde.class,
            // With the cache disabled every update of a count is written, so a duplicate or missing update is visible.
            "statestore.cache.max.bytes", 0, "replication.factor", 3));
        var streams = new KafkaStreams(builder.build(), settings);
        streams.setUncaughtExceptionHandler(failure -> {
            System.out.println("begins anew: " + failure.getClass().getSimpleName());
            return StreamThreadExceptionResponse.REPLACE_THREAD;
        });
        streams.start();
    }
}
