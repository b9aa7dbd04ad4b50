// The worker of `cargo acceptance clients` for Apache Kafka's Java client.
// tests/process/chaos/worker.rs describes its arguments and lines.

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.errors.TimeoutException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

public class Worker {
    public static void main(String[] args) throws IOException {
        String role = args[1];
        String name = args[2];
        Map<String, Object> settings = new HashMap<>();
        settings.put("bootstrap.servers", args[0]);
        settings.put("client.id", name);
        settings.put("request.timeout.ms", 5000);
        try {
            if (role.equals("consumer")) {
                consume(settings, name, Arrays.asList(args).subList(3, args.length));
            } else {
                produce(settings, name, role.equals("transactional"));
            }
        } catch (RuntimeException error) {
            report("error " + kind(error));
            System.exit(1);
        }
    }

    static void produce(Map<String, Object> settings, String name, boolean transactional) throws IOException {
        if (transactional) {
            settings.put("transactional.id", name);
            settings.put("transaction.timeout.ms", 20000);
        }
        var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
        if (transactional) {
            repeatAfterTimeout(producer::initTransactions);
        }
        report("done");
        var commands = new BufferedReader(new InputStreamReader(System.in));
        for (String line = commands.readLine(); line != null; line = commands.readLine()) {
            String[] words = line.split(" ");
            switch (words[0]) {
                case "begin" -> call(producer::beginTransaction);
                case "commit" -> call(producer::commitTransaction);
                case "abort" -> call(producer::abortTransaction);
                default -> {
                    for (int at = 1; at < words.length; at += 2) {
                        var record = new ProducerRecord<String, String>(name, Integer.valueOf(words[at]), null, words[at + 1]);
                        send(producer, record, transactional);
                    }
                }
            }
        }
    }

    static void send(KafkaProducer<String, String> producer, ProducerRecord<String, String> record, boolean transactional) {
        try {
            producer.send(record, (metadata, error) -> report(
                error == null ? "acked " + record.value() + " " + metadata.offset() : "failed " + record.value() + " " + kind(error)));
        } catch (KafkaException error) {
            // Only an abort shows whether a transactional producer can go on.
            if (!transactional) {
                throw error;
            }
            report("failed " + record.value() + " " + kind(error));
        }
    }

    static void call(Runnable step) {
        try {
            repeatAfterTimeout(step);
            report("done");
        } catch (KafkaException error) {
            report("refused " + kind(error));
        }
    }

    static void repeatAfterTimeout(Runnable step) {
        while (true) {
            try {
                step.run();
                return;
            } catch (TimeoutException error) {
                report("error " + kind(error));
            }
        }
    }

    static void consume(Map<String, Object> settings, String name, List<String> topics) {
        settings.put("group.id", name);
        settings.put("session.timeout.ms", 6000);
        settings.put("heartbeat.interval.ms", 2000);
        settings.put("auto.offset.reset", "earliest");
        settings.put("isolation.level", "read_committed");
        settings.put("enable.auto.commit", false);
        var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(topics);
        while (true) {
            var records = consumer.poll(Duration.ofSeconds(1));
            for (var record : records) {
                report("read " + record.topic() + " " + record.partition() + " " + record.offset() + " " + record.value());
            }
            try {
                consumer.commitSync(records.nextOffsets());
                records.nextOffsets().forEach((partition, next) ->
                    report("committed " + partition.topic() + " " + partition.partition() + " " + next.offset()));
            } catch (KafkaException error) {
                report("error " + kind(error));
            }
        }
    }

    static String kind(Throwable error) {
        System.err.println(error);
        return error.getCause() == null ? error.getClass().getSimpleName() : kind(error.getCause());
    }

    static void report(String event) {
        System.out.print(event + "\n");
    }
}
