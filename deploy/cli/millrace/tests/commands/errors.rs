//! Tests of the messages for unknown names and for keys that have no effect.

use wire::ApiKey;

use crate::err;
use crate::fake_broker::FakeBroker;

/// An error must say what to do, not only what is wrong.
#[tokio::test]
async fn unknown_names_fail_with_a_next_step() {
    const APIS: &[ApiKey] = &[
        ApiKey::ApiVersions,
        ApiKey::Metadata,
        ApiKey::CreateTopics,
        ApiKey::DescribeConfigs,
    ];
    let broker = FakeBroker::serving(APIS).await;
    for (line, expected) in [
        (
            &["topic", "create", "misspelt", "--config", "retention.mss=5"][..],
            "misspelt: INVALID_CONFIG: unknown topic configuration: retention.mss; `millrace keys` \
             lists the configuration keys; did you mean retention.ms?",
        ),
        (
            &["config", "get", "topic:orders", "retention.mss"],
            "topic:orders has no key retention.mss; did you mean retention.ms? (`millrace config get \
             topic:orders --all` lists all keys)",
        ),
        (
            &["config", "get", "broker:9"],
            "unknown broker 9; `millrace status` lists the brokers",
        ),
        (
            &["consume", "orders", "--partition", "7"],
            "orders has no partition 7, only 0 to 1; `millrace topic describe orders` shows them",
        ),
        (
            &["produce", "orders", "--partition", "7"],
            "orders has no partition 7, only 0 to 1; `millrace topic describe orders` shows them",
        ),
    ] {
        let refused = broker.command(line).await;
        assert_eq!(refused.status.code(), Some(1), "{line:?}");
        assert_eq!(err(&refused), format!("millrace: {expected}\n"), "{line:?}");
    }
}

#[tokio::test]
async fn an_advised_command_repeats_the_typed_address() {
    let broker = FakeBroker::serving(crate::TOPICS).await;

    let refused = broker
        .command(&["topic", "delete", "gone", "-b", &broker.address])
        .await;

    let advised = format!("`millrace topic list --bootstrap {}`", broker.address);
    assert!(err(&refused).contains(&advised), "{}", err(&refused));
}

#[tokio::test]
async fn unknown_broker_key_is_stored_with_a_warning() {
    const APIS: &[ApiKey] = &[
        ApiKey::ApiVersions,
        ApiKey::Metadata,
        ApiKey::IncrementalAlterConfigs,
    ];
    let broker = FakeBroker::serving(APIS).await;
    let kept = broker
        .command(&["config", "set", "brokers", "log.retention.mss=5"])
        .await;
    let warning = "warning: log.retention.mss is not a Kafka or Millrace configuration key; it is stored, but has no \
     effect; did you mean log.retention.ms?\n";
    assert_eq!((kept.status.code(), err(&kept).as_str()), (Some(0), warning));
}

#[tokio::test]
async fn enabling_compaction_warns_only_about_existing_records() {
    const APIS: &[ApiKey] = &[
        ApiKey::ApiVersions,
        ApiKey::Metadata,
        ApiKey::CreateTopics,
        ApiKey::DescribeConfigs,
        ApiKey::IncrementalAlterConfigs,
    ];
    let broker = FakeBroker::serving(APIS).await;

    let created = broker
        .command(&["topic", "create", "ours", "--config", "cleanup.policy=compact"])
        .await;
    let changed = broker
        .command(&["config", "set", "topic:ours", "cleanup.policy=delete,compact"])
        .await;

    assert_eq!((created.status.code(), err(&created).as_str()), (Some(0), ""));
    assert_eq!(
        (changed.status.code(), err(&changed).lines().count()),
        (Some(0), 1)
    );
    assert!(err(&changed).starts_with("warning: this change may delete records, and the amount is unknown"));
}
