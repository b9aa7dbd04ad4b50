// Sends the same requests as each of several users. Every step has a name of its own for its topic, group and
// transactional ID, so that the denial of one step cannot stand in for that of another.
//
//   Requests.java ADMIN_BOOTSTRAP USER_BOOTSTRAP PROPERTIES…

import java.io.StringReader;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.acl.*;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.quota.*;
import org.apache.kafka.common.security.auth.KafkaPrincipal;
import org.apache.kafka.common.serialization.*;

public class Requests {
    interface Step {
        void run(String name) throws Exception;
    }

    static Admin root;
    static Properties settings;
    static int round;

    public static void main(String[] args) throws Exception {
        root = Admin.create(Map.<String, Object>of("bootstrap.servers", args[0]));
        for (round = 2; round < args.length; round++) {
            settings = new Properties();
            settings.load(new StringReader(args[round]));
            settings.put("bootstrap.servers", args[1]);
            try (Admin admin = Admin.create(settings)) {
                records();
                topics(admin);
                groups(admin);
                cluster(admin);
            }
        }
        root.close();
    }

    static void step(String label, Step step) throws Exception {
        String name = label + "-" + round;
        root.createTopics(List.of(new NewTopic(name, 1, (short) 1))).all().get();
        while (!root.listTopics().names().get().contains(name)) {
            Thread.yield();
        }
        try {
            step.run(name);
        } catch (ExecutionException | KafkaException error) {
            System.out.println(name + ": " + error);
        }
    }

    static TopicPartition first(String topic) {
        return new TopicPartition(topic, 0);
    }

    static void topics(Admin admin) throws Exception {
        step("create", name -> admin.createTopics(List.of(new NewTopic(name + "-new", 1, (short) 1))).all().get());
        step("delete", name -> admin.deleteTopics(List.of(name)).all().get());
        step("delete-missing", name -> admin.deleteTopics(List.of(name + "-new")).all().get());
        step("delete-by-id", name -> {
            Uuid id = root.describeTopics(List.of(name)).allTopicNames().get().get(name).topicId();
            admin.deleteTopics(TopicCollection.ofTopicIds(List.of(id))).all().get();
        });
        step("describe", name -> admin.describeTopics(List.of(name)).allTopicNames().get());
        step("list", name -> admin.listTopics().names().get());
        step("grow", name -> admin.createPartitions(Map.of(name, NewPartitions.increaseTo(2))).all().get());
        step("offsets", name -> admin.listOffsets(Map.of(first(name), OffsetSpec.latest())).all().get());
        step("truncate", name -> admin.deleteRecords(Map.of(first(name), RecordsToDelete.beforeOffset(0))).all().get());
        step("producers", name -> admin.describeProducers(List.of(first(name))).all().get());
        for (var type : List.of(ConfigResource.Type.TOPIC, ConfigResource.Type.GROUP)) {
            var change = new AlterConfigOp(new ConfigEntry("retention.ms", "1000000"), AlterConfigOp.OpType.SET);
            step("configs-" + type, name -> admin.describeConfigs(List.of(new ConfigResource(type, name))).all().get());
            step("alter-" + type, name -> admin.incrementalAlterConfigs(Map.of(new ConfigResource(type, name), List.of(change))).all().get());
        }
    }

    static void groups(Admin admin) throws Exception {
        step("commit", name -> admin.alterConsumerGroupOffsets(name, Map.of(first(name), new OffsetAndMetadata(0))).all().get());
        step("committed", name -> admin.listConsumerGroupOffsets(name).all().get());
        step("uncommit", name -> admin.deleteConsumerGroupOffsets(name, Set.of(first(name))).all().get());
        step("group", name -> admin.describeConsumerGroups(List.of(name)).all().get());
        step("delete-group", name -> admin.deleteConsumerGroups(List.of(name)).all().get());
        step("groups", name -> admin.listGroups().all().get());
        step("transaction", name -> admin.describeTransactions(List.of(name)).all().get());
        step("transactions", name -> admin.listTransactions().all().get());
    }

    static void cluster(Admin admin) throws Exception {
        step("acls", name -> admin.describeAcls(AclBindingFilter.ANY).values().get());
        step("quotas", name -> admin.describeClientQuotas(ClientQuotaFilter.all()).entities().get());
        step("quota", name -> {
            var rate = new ClientQuotaAlteration.Op("producer_byte_rate", 1e6);
            admin.alterClientQuotas(List.of(new ClientQuotaAlteration(new ClientQuotaEntity(Map.of("user", name)), List.of(rate)))).all().get();
        });
        step("elect", name -> admin.electLeaders(ElectionType.PREFERRED, Set.of(first(name))).all().get());
        if (round > 2) {
            step("token", name -> admin.createDelegationToken(new CreateDelegationTokenOptions().owner(new KafkaPrincipal("User", name))).delegationToken().get());
        }
    }

    static void records() throws Exception {
        step("produce", name -> produce(name, "enable.idempotence", "false"));
        step("auto-create", name -> produce(name + "-new", "enable.idempotence", "false"));
        step("idempotent", name -> produce(name, "enable.idempotence", "true"));
        step("transactional", name -> produce(name, "transactional.id", name));
        step("classic", name -> consume(name, "classic"));
        step("consumer", name -> consume(name, "consumer"));
    }

    static void produce(String topic, String key, String value) throws Exception {
        Properties own = (Properties) settings.clone();
        own.put(key, value);
        var producer = new KafkaProducer<>(own, new StringSerializer(), new StringSerializer());
        try {
            if (key.equals("transactional.id")) {
                producer.initTransactions();
                producer.beginTransaction();
            }
            producer.send(new ProducerRecord<>(topic, "value")).get();
        } finally {
            producer.close(Duration.ofSeconds(1));
        }
    }

    static void consume(String name, String protocol) {
        Properties own = (Properties) settings.clone();
        own.putAll(Map.of("group.id", name, "group.protocol", protocol));
        try (var consumer = new KafkaConsumer<>(own, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(name));
            consumer.poll(Duration.ofSeconds(8));
        }
    }
}
