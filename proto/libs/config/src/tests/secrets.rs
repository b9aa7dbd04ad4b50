//! Tests that a mistake in a file does not put a secret into a message.

use proptest::prelude::*;

use super::load_broker;
use crate::{BrokerSettings, ClientSettings};

/// Values that span lines, next to keys whose values are shown. Every secret contains `Qx7`.
const FILE: &str = r#"listeners=PLAINTEXT://:1,\
  OUT://:2
ssl.key.password=Qx7.first
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,OUT:SASL_PLAINTEXT
listener.name.out.plain.sasl.jaas.config=\
  org.apache.kafka.common.security.plain.PlainLoginModule required \
  username="node" \
  password=\
  "Qx7.second" \
  user_ann="Qx7 third";
sasl.enabled.mechanisms=PLAIN
ssl.keystore.key=-----BEGIN PRIVATE KEY-----\n\
MIGHQx7AAgEAMBMGByqGSM49AgEGCCqGSM49AwEHBG0wawIBAQQg\n\
Qx7+/abc==\n\
-----END PRIVATE KEY-----
ssl.keystore.location=/keys/own.p12
ssl.keystore.password=Qx7-fourth
num.partitions=3
initial.scram.credentials=SCRAM-SHA-512=[name=a,\
  password=Qx7fifth]"#;

/// Returns everything that a broker could show of this file.
fn visible_text(lines: &str) -> String {
    match load_broker(lines, &[]) {
        Err(errors) => errors,
        Ok(node) => format!("{:?} {:?}", node.warnings(), BrokerSettings::from_config(&node)),
    }
}

proptest! {
    #[test]
    fn no_missing_or_extra_backslash_reveals_a_secret(
        mistakes in prop::collection::vec((any::<prop::sample::Index>(), "|\\\\|\\\\ "), 1..4),
    ) {
        let mut lines: Vec<String> = FILE.lines().map(str::to_owned).collect();
        for (at, ending) in mistakes {
            let line = at.get_mut(&mut lines);
            *line = format!("{}{ending}", line.trim_end_matches(['\\', ' ']));
        }
        let file = lines.join("\n");
        let shown = format!("{} {:?}", visible_text(&file), ClientSettings::parse(&file));
        prop_assert!(!shown.contains("Qx7"), "{shown}");
    }
}

#[test]
fn the_rest_of_a_broken_value_is_reported_once_by_its_line() {
    assert!(load_broker(FILE, &[]).is_ok());
    let errors = load_broker(&FILE.replace("\\n\\\n", "\n"), &[]).unwrap_err();
    assert_eq!(errors.lines().count(), 1, "{errors}");
    assert!(
        errors.starts_with("line 16: unreadable; this is not a key"),
        "{errors}"
    );
}

#[test]
fn a_private_key_in_place_of_a_path_is_rejected_without_being_shown() {
    let lines = r"ssl.keystore.location=-----BEGIN PRIVATE KEY-----\nQx7\n-----END PRIVATE KEY-----";
    let errors = load_broker(lines, &[]).unwrap_err();
    assert!(errors.starts_with("ssl.keystore.location: unreadable; the value contains a secret"));
    assert!(!errors.contains("Qx7"));
}
