//! Tests for the JAAS file of a node.

use super::load_broker;
use crate::BrokerSettings;

const LISTENERS: &str = "java.security.auth.login.config=/jaas.conf\nsasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256\n\
    listeners=PLAINTEXT://:1,A://:2,B-2://:3,C://:4\n\
    listener.security.protocol.map=PLAINTEXT:PLAINTEXT,A:SASL_PLAINTEXT,B-2:SASL_PLAINTEXT,C:SASL_PLAINTEXT\n\
    listener.name.c.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required \
    user_cleo=\"3\";";

const FILE: &str = r#"// The users of all listeners.
KafkaServer {
    org.apache.kafka.common.security.scram.ScramLoginModule required;
    org.apache.kafka.common.security.plain.PlainLoginModule required
    user_ann="a \"quoted\" one";
};
b-2.KafkaServer { org.apache.kafka.common.security.plain.PlainLoginModule required "user_ben@shop"="2"; };
/* For ZooKeeper. */
Client { org.apache.zookeeper.server.auth.DigestLoginModule required username="zk" password="${zk}"; };
"#;

#[test]
fn a_key_wins_over_the_listeners_section_and_that_over_the_general_one() {
    let node = load_broker(LISTENERS, &[("/jaas.conf", FILE)]).unwrap();
    let listeners = BrokerSettings::from_config(&node).unwrap().listeners;
    let users = listeners
        .iter()
        .flat_map(|listener| &listener.sasl)
        .flat_map(|sasl| &sasl.plain_users);
    let users: Vec<(&str, &str)> = users
        .map(|(name, password)| (name.as_str(), password.reveal()))
        .collect();
    assert_eq!(
        users,
        [("ann", "a \"quoted\" one"), ("ben@shop", "2"), ("cleo", "3")]
    );
}

#[test]
fn a_mistake_in_the_file_is_reported_without_its_text() {
    for (file, reason) in [
        (
            FILE.replace("one\";", "one\""),
            "expected a semicolon at the end (in line 6)",
        ),
        (
            FILE.replace("one\";", "one;"),
            "a quotation mark is not closed on its line (in line 5)",
        ),
        (
            FILE.replace("KafkaServer", "KafkaClient"),
            "the file has no KafkaServer section",
        ),
        (FILE.replace("one", "${password}"), "no config provider resolves"),
    ] {
        let errors = load_broker(LISTENERS, &[("/jaas.conf", &file)]).unwrap_err();
        assert!(errors.contains(reason) && !errors.contains("quoted"), "{errors}");
    }
    assert!(
        load_broker(LISTENERS, &[])
            .unwrap_err()
            .contains("/jaas.conf: missing; cannot read")
    );
}
