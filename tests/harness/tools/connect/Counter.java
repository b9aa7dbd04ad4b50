import java.util.*;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.connect.connector.Task;
import org.apache.kafka.connect.data.Schema;
import org.apache.kafka.connect.source.*;

/** A source connector that counts up to `upto`, and resumes from the offsets that the worker has stored. */
public class Counter extends SourceConnector {
    private Map<String, String> config;

    public String version() { return "1"; }
    public ConfigDef config() { return new ConfigDef(); }
    public void start(Map<String, String> config) { this.config = config; }
    public void stop() {}
    public Class<? extends Task> taskClass() { return Counting.class; }
    public List<Map<String, String>> taskConfigs(int most) { return List.of(config); }

    public static class Counting extends SourceTask {
        private Map<String, String> source;
        private long last, upto;

        public String version() { return "1"; }
        public void stop() {}

        public void start(Map<String, String> config) {
            source = Map.of("counter", config.get("name"));
            upto = Long.parseLong(config.get("upto"));
            var offset = context.offsetStorageReader().offset(source);
            last = offset == null ? 0 : (Long) offset.get("last");
        }

        public List<SourceRecord> poll() throws InterruptedException {
            Thread.sleep(20);
            if (last >= upto) return null;
            last++;
            return List.of(new SourceRecord(source, Map.of("last", last), "counted", 0,
                Schema.STRING_SCHEMA, source.get("counter"), Schema.STRING_SCHEMA, Long.toString(last)));
        }
    }
}
