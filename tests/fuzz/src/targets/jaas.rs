//! A value of `sasl.jaas.config`, and a JAAS file as `millrace import` reads it.

use config::{ConfigSources, JaasConfig, import_kafka_config};

const SERVER_PROPERTIES: &str = "process.roles=broker\nnode.id=1\nlisteners=SASL_PLAINTEXT://localhost:9092\n\
    sasl.enabled.mechanisms=PLAIN\nsasl.mechanism.inter.broker.protocol=PLAIN\n\
    inter.broker.listener.name=SASL_PLAINTEXT\ncontroller.listener.names=CONTROLLER\n\
    controller.quorum.voters=100@localhost:9093\n";

pub(super) fn seeds() -> Vec<Vec<u8>> {
    let plain = "org.apache.kafka.common.security.plain.PlainLoginModule required username=\"a\" password='b\\n\\101' \
        /* a comment */ user_a=b \"user_c d\"=\"e\"; // a comment\n";
    let rendered = JaasConfig::parse(plain).expect("a valid module").render();
    let file = format!("KafkaServer {{\n{plain}}};\nsasl_plaintext.KafkaServer {{ {rendered} }};");
    vec![plain.into(), rendered.into(), file.into()]
}

pub(super) fn parse(input: &[u8]) -> bool {
    let text = String::from_utf8_lossy(input);
    drop(import_kafka_config(
        SERVER_PROPERTIES,
        ConfigSources::without_files(&[]),
        Some(("jaas.conf", &text)),
    ));
    let Ok(config) = JaasConfig::parse(&text) else {
        return false;
    };
    assert_eq!(JaasConfig::parse(&config.render()), Ok(config));
    true
}
