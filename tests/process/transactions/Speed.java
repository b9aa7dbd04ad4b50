import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.*;

/**
 * Benchmarks two clusters alternately, with default client settings and the topic `speed`.
 * Arguments: both addresses, seconds per warm-up run, seconds per measurement, number of rounds.
 * Prints `figure CLUSTER WHAT VALUE`: transactions per second of each warm-up run and for each transaction size, and every latency in milliseconds.
 */
public class Speed {
    static final int PARTITIONS = 3, WARMERS = 8;
    static final long SECOND = 1_000_000_000L;
    /** Interval between transactions whose latency is measured: long enough that none waits for the previous one. */
    static final long PACE = SECOND / 20;

    public static void main(String[] arguments) throws Exception {
        long warming = Long.parseLong(arguments[2]) * SECOND, each = Long.parseLong(arguments[3]) * SECOND;
        for (int at = 0; at < 2; at++) warmUntilSteady(at, arguments[at], warming);
        for (int round = 0; round < Integer.parseInt(arguments[4]); round++) {
            for (int at : new int[] {round % 2, 1 - round % 2}) {
                try (var producer = producer(arguments[at], "measured")) {
                    for (int records : new int[] {1, 100}) {
                        System.out.println("figure " + at + " " + records + " " + rate(producer, records, each));
                    }
                    for (double took : latencies(arguments[at], producer, 2 * each)) {
                        System.out.println("figure " + at + " latency " + took);
                    }
                }
            }
        }
    }

    /** Repeats the warm-up until two runs in a row are less than 5 % faster than the best one before them. */
    static void warmUntilSteady(int cluster, String bootstrap, long time) throws Exception {
        double best = 0;
        for (int steadyRuns = 0; steadyRuns < 2; ) {
            double rate = warm(bootstrap, time);
            System.out.println("figure " + cluster + " warm-up " + Math.round(rate));
            steadyRuns = rate < 1.05 * best ? steadyRuns + 1 : 0;
            best = Math.max(best, rate);
        }
    }

    /** Runs several producers concurrently, so that the JIT compilers of client and broker see enough calls. Returns their total rate. */
    static double warm(String bootstrap, long time) throws Exception {
        var pool = Executors.newCachedThreadPool(task -> { var thread = new Thread(task); thread.setDaemon(true); return thread; });
        var warmers = new ArrayList<Callable<Object>>();
        for (int number = 0; number < WARMERS; number++) {
            int own = number;
            warmers.add(() -> {
                try (var producer = producer(bootstrap, "warmer-" + own)) {
                    return own == 0 ? latencies(bootstrap, producer, time) : rate(producer, own % 2 == 0 ? 100 : 1, time);
                }
            });
        }
        double total = 0;
        for (var done : pool.invokeAll(warmers)) if (done.get() instanceof Double rate) total += rate;
        return total;
    }

    static Producer<String, byte[]> producer(String bootstrap, String id) {
        Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap, "transactional.id", id);
        var producer = new KafkaProducer<>(settings, new StringSerializer(), new ByteArraySerializer());
        producer.initTransactions();
        // The producer connects to every leader before timing starts.
        transact(producer, null, 0, PARTITIONS);
        return producer;
    }

    static void transact(Producer<String, byte[]> producer, String key, int first, int records) {
        producer.beginTransaction();
        for (int at = first; at < first + records; at++) producer.send(new ProducerRecord<>("speed", at % PARTITIONS, key, new byte[100]));
        producer.commitTransaction();
    }

    static double rate(Producer<String, byte[]> producer, int records, long time) {
        long began = System.nanoTime();
        int count = 0;
        while (System.nanoTime() - began < time) transact(producer, null, count++, records);
        return (double) count * SECOND / (System.nanoTime() - began);
    }

    /** Measures from the start of a transaction with one record per partition until a consumer has received all its records. */
    static List<Double> latencies(String bootstrap, Producer<String, byte[]> producer, long time) throws Exception {
        Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap, "isolation.level", "read_committed");
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new ByteArrayDeserializer())) {
            var partitions = new ArrayList<TopicPartition>();
            for (int index = 0; index < PARTITIONS; index++) partitions.add(new TopicPartition("speed", index));
            consumer.assign(partitions);
            partitions.forEach(consumer::position);
            consumer.poll(Duration.ofMillis(200));
            long count = time / PACE, began = System.nanoTime();
            var writer = CompletableFuture.runAsync(() -> {
                for (long number = 0; number < count; number++) {
                    LockSupport.parkNanos(began + number * PACE - System.nanoTime());
                    transact(producer, Long.toString(System.nanoTime()), 0, PARTITIONS);
                }
            }, task -> new Thread(task).start());
            var took = new ArrayList<Double>();
            while (took.size() < count * PARTITIONS && !writer.isCompletedExceptionally()) {
                if (System.nanoTime() - began > time + 120 * SECOND) throw new TimeoutException(took.size() + " records came");
                for (var record : consumer.poll(Duration.ofMillis(100))) {
                    if (record.key() != null) took.add((System.nanoTime() - Long.parseLong(record.key())) / 1e6);
                }
            }
            writer.get();
            return took;
        }
    }
}
