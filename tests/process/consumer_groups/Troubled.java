import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

/** Runs one consumer in a thread for each argument. `causes.rs` describes them. */
public class Troubled {
    public static void main(String[] arguments) {
        for (String argument : arguments) {
            var config = new HashMap<String, Object>();
            for (String setting : argument.split(" ")) {
                String[] parts = setting.split("=");
                config.put(parts[0], parts[1]);
            }
            new Thread(() -> run(config)).start();
        }
    }

    static void run(Map<String, Object> config) {
        long pause = Long.parseLong((String) config.remove("pause"));
        long lifetime = Long.parseLong((String) config.remove("lifetime"));
        boolean crashes = config.get("group.id").equals("crash");
        try {
            while (true) {
                live(config, pause, lifetime, crashes);
                Thread.sleep(2000);
            }
        } catch (KafkaException | InterruptedException failure) {
            System.err.println(config.get("group.id") + ": " + failure);
        }
    }

    static void live(Map<String, Object> config, long pause, long lifetime, boolean crashes) throws InterruptedException {
        long end = System.currentTimeMillis() + lifetime;
        try (var consumer = new KafkaConsumer<>(config, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
            consumer.subscribe(List.of("orders"));
            while (System.currentTimeMillis() < end) {
                for (var record : consumer.poll(Duration.ofMillis(100))) {
                    if (crashes) return;
                    Thread.sleep(pause);
                }
            }
        }
    }
}
