//! The next step for an error that clients keep getting. It names the settings of the cluster that can cause the error.

use coordinator_core::CoordinatorType;
use wire::ErrorCode;

const ERROR_ADVICE: &[(&[ErrorCode], &str)] = &[
    (
        &[
            ErrorCode::TOPIC_AUTHORIZATION_FAILED,
            ErrorCode::GROUP_AUTHORIZATION_FAILED,
            ErrorCode::CLUSTER_AUTHORIZATION_FAILED,
            ErrorCode::TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
        ],
        "\"millrace acl explain\" with that principal and resource names the ACL that denies it or is missing",
    ),
    (
        &[ErrorCode::MESSAGE_TOO_LARGE, ErrorCode::RECORD_LIST_TOO_LARGE],
        "send smaller batches, or raise the topic's max.message.bytes and segment.bytes, or the brokers' message.max.bytes",
    ),
    (
        &[ErrorCode::INVALID_TIMESTAMP],
        "compare the clocks of the client and the broker, and check the topic's message.timestamp.before.max.ms and \
         message.timestamp.after.max.ms",
    ),
    (
        &[ErrorCode::INVALID_RECORD],
        "a topic with cleanup.policy=compact needs keys, and one with schema validation a registered schema",
    ),
    (
        &[
            ErrorCode::NOT_ENOUGH_REPLICAS,
            ErrorCode::NOT_ENOUGH_REPLICAS_AFTER_APPEND,
        ],
        "run `millrace explain`, which compares each ISR with min.insync.replicas",
    ),
    (
        &[ErrorCode::KAFKA_STORAGE_ERROR],
        "check the disks of this broker and of the controllers, and the object store",
    ),
    (
        &[
            ErrorCode::COORDINATOR_NOT_AVAILABLE,
            ErrorCode::COORDINATOR_LOAD_IN_PROGRESS,
        ],
        "run `millrace explain`: a coordinator needs its internal topic, and producer IDs need an active controller",
    ),
    (
        &[ErrorCode::NOT_LEADER_OR_FOLLOWER, ErrorCode::NOT_COORDINATOR],
        "check that advertised.listeners of each broker leads to that broker, and not to another or to a load balancer",
    ),
    (
        &[ErrorCode::UNKNOWN_TOPIC_OR_PARTITION, ErrorCode::UNKNOWN_TOPIC_ID],
        "create the topic, or check the client's topic name and the brokers' auto.create.topics.enable",
    ),
    (
        &[ErrorCode::INVALID_REPLICATION_FACTOR],
        "start more brokers, or lower the request's replication factor or the controllers' default.replication.factor",
    ),
    (
        &[ErrorCode::POLICY_VIOLATION],
        "check `millrace policy list`, and whether the topic belongs to a mirror",
    ),
    (
        &[ErrorCode::INVALID_SESSION_TIMEOUT],
        "keep the client's session.timeout.ms between group.min.session.timeout.ms and group.max.session.timeout.ms",
    ),
    (
        &[ErrorCode::INVALID_TRANSACTION_TIMEOUT],
        "lower the client's transaction.timeout.ms, or raise transaction.max.timeout.ms",
    ),
    (
        &[ErrorCode::GROUP_MAX_SIZE_REACHED],
        "raise group.max.size, or group.consumer.max.size, group.share.max.size or group.streams.max.size",
    ),
    (
        &[ErrorCode::OFFSET_METADATA_TOO_LARGE],
        "commit less metadata, or raise offset.metadata.max.bytes",
    ),
    (
        &[ErrorCode::UNSUPPORTED_VERSION],
        "check that `millrace features describe` has the feature that the client needs, and that \
         group.coordinator.rebalance.protocols has its protocol",
    ),
    (
        &[ErrorCode::UNSUPPORTED_ASSIGNOR],
        "add the client's group.remote.assignor to group.consumer.assignors",
    ),
    (
        &[
            ErrorCode::UNSTABLE_OFFSET_COMMIT,
            ErrorCode::CONCURRENT_TRANSACTIONS,
        ],
        "find the open transaction with `millrace transaction list`",
    ),
    (
        &[ErrorCode::SHARE_SESSION_LIMIT_REACHED],
        "raise group.share.max.share.sessions",
    ),
    (
        &[ErrorCode::THROTTLING_QUOTA_EXCEEDED],
        "check the controller_mutation_rate with `millrace quota list`",
    ),
];

/// Returns the next step for an error code.
pub(super) fn for_error(code: ErrorCode) -> &'static str {
    let found = ERROR_ADVICE.iter().find(|(codes, _)| codes.contains(&code));
    found.map_or("look up the error in the client's log", |(_, advice)| advice)
}

/// Returns the next step for a topic that the controller does not create automatically.
pub(super) fn for_missing_topic(topic: &str) -> &'static str {
    match CoordinatorType::ALL
        .into_iter()
        .find(|kind| kind.topic() == topic)
    {
        Some(CoordinatorType::Groups) => {
            "start at least offsets.topic.replication.factor brokers, or set that key to the number of brokers and \
             restart the brokers"
        }
        Some(CoordinatorType::Transactions) => {
            "start at least transaction.state.log.replication.factor brokers, or set that key to the number of brokers \
             and transaction.state.log.min.isr to one less (at least 1), and restart the brokers"
        }
        Some(CoordinatorType::Share) => {
            "start at least share.coordinator.state.topic.replication.factor brokers, or set that key to the number \
             of brokers and share.coordinator.state.topic.min.isr to one less (at least 1), and restart the brokers"
        }
        None => {
            "start or uncordon more brokers, lower default.replication.factor on all nodes, or create the topic with `millrace \
             topic create --replication-factor N`"
        }
    }
}
