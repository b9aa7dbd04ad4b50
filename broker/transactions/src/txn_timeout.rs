//! The error code with which a producer learns that its transaction has timed out.
//!
//! No other producer has taken its place, so it should abort and continue. Clients do that on different codes, and some get
//! stuck on a code that helps others. A client that is not known to recover is told that it is fenced, as in Kafka.

use broker_requests::connected_clients::Software;
use broker_requests::context::RequestContext;
use transactions_core::error_codes::TRANSACTION_TIMED_OUT;
use wire::ErrorCode;

/// First version of EndTxn and of TxnOffsetCommit that knows TRANSACTION_ABORTABLE.
const TXN_ABORTABLE_MIN_VERSION: i16 = 4;
/// First version of both in which an abort returns the next epoch (T-32).
const TXN_V2_MIN_VERSION: i16 = 5;

/// What a producer asks for in a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TxnRequest {
    Produce,
    /// AddPartitionsToTxn or AddOffsetsToTxn.
    Add,
    CommitOffsets,
    Commit,
    Abort,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Client {
    Streams,
    /// 2.7 or newer. An older one cannot recover from a failed abort.
    Java,
    /// 2.0 or newer. An older one does not ask for a new epoch after a failed abort.
    Librdkafka,
    Other,
}

/// Replaces the coordinator's code for a timeout, and returns any other code unchanged.
pub fn translate(ctx: &RequestContext, request: TxnRequest, code: ErrorCode) -> ErrorCode {
    if code != TRANSACTION_TIMED_OUT {
        return code;
    }
    let client = identify(
        ctx.client_id.as_deref().unwrap_or_default(),
        ctx.session.software(),
    );
    code_for(client, request, ctx.version.0)
}

fn code_for(client: Client, request: TxnRequest, version: i16) -> ErrorCode {
    use TxnRequest::{Abort, Add, Commit, CommitOffsets, Produce};
    // The client aborts, and then asks for a new epoch (KIP-360).
    const NEEDS_NEW_EPOCH: ErrorCode = ErrorCode::UNKNOWN_PRODUCER_ID;
    let knows_abortable = version >= TXN_ABORTABLE_MIN_VERSION;
    match (client, request) {
        // It replaces a fenced producer, but ends the thread on an abortable error.
        (Client::Streams, _) => ErrorCode::PRODUCER_FENCED,
        (_, Commit | CommitOffsets) if version >= TXN_V2_MIN_VERSION => ErrorCode::TRANSACTION_ABORTABLE,
        (Client::Java, CommitOffsets) if knows_abortable => ErrorCode::TRANSACTION_ABORTABLE,
        // In older versions, Flink resumes its commits, and fails for ever on any other code than PRODUCER_FENCED.
        (Client::Java, Commit) if knows_abortable => NEEDS_NEW_EPOCH,
        (Client::Java, Abort) => ErrorCode::NONE,
        (Client::Librdkafka, Produce) => ErrorCode::INVALID_TXN_STATE,
        (Client::Java, Add) | (Client::Librdkafka, _) => NEEDS_NEW_EPOCH,
        // Produce turns this into INVALID_PRODUCER_EPOCH, on which Java's producer aborts.
        (Client::Java | Client::Other, _) => ErrorCode::PRODUCER_FENCED,
    }
}

fn identify(client_id: &str, software: Option<&Software>) -> Client {
    // Kafka Streams names its producers after their threads.
    if client_id.contains("-StreamThread-") && client_id.ends_with("-producer") {
        return Client::Streams;
    }
    let Some(Software { name, version }) = software else {
        return Client::Other;
    };
    // A binding either appends the version of librdkafka to its own, or has the same one.
    let librdkafka_version = match version.rsplit_once("rdkafka-") {
        Some((_, appended)) => Some(appended),
        None if name == "librdkafka" || name.starts_with("confluent-kafka-") => Some(version.as_str()),
        None => None,
    };
    if librdkafka_version.and_then(major_and_minor) >= Some((2, 0)) {
        Client::Librdkafka
    } else if name == "apache-kafka-java" && major_and_minor(version) >= Some((2, 7)) {
        Client::Java
    } else {
        Client::Other
    }
}

fn major_and_minor(version: &str) -> Option<(u32, u32)> {
    let mut numbers = version.trim_start_matches('v').split('.');
    Some((numbers.next()?.parse().ok()?, numbers.next()?.parse().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_client_is_identified_by_its_id_or_by_its_library() {
        for (client_id, name, version, expected) in [
            (
                "app-1-StreamThread-2-producer",
                "apache-kafka-java",
                "4.4.0",
                Client::Streams,
            ),
            ("producer-a", "apache-kafka-java", "2.7.0", Client::Java),
            ("producer-a", "apache-kafka-java", "2.6.3", Client::Other),
            ("producer-a", "apache-kafka-java", "unknown", Client::Other),
            ("", "librdkafka", "2.12.1", Client::Librdkafka),
            ("", "librdkafka", "1.9.2", Client::Other),
            ("", "confluent-kafka-dotnet", "2.3.0", Client::Librdkafka),
            ("", "confluent-kafka-python", "1.9.2-rdkafka-1.9.2", Client::Other),
            (
                "",
                "confluent-kafka-javascript",
                "1.0.0-librdkafka-2.6.1",
                Client::Librdkafka,
            ),
            (
                "",
                "karafka",
                "v2.4.0-rdkafka-ruby-v0.17.0-librdkafka-v2.4.0",
                Client::Librdkafka,
            ),
            ("", "kgo", "2.0.0", Client::Other),
        ] {
            let software = Software {
                name: name.to_owned(),
                version: version.to_owned(),
            };
            assert_eq!(identify(client_id, Some(&software)), expected, "{name} {version}");
        }
    }

    #[test]
    fn a_client_that_would_not_recover_is_told_that_it_is_fenced() {
        for (client, request, version) in [
            (Client::Streams, TxnRequest::Commit, 5),
            (Client::Streams, TxnRequest::CommitOffsets, 5),
            (Client::Java, TxnRequest::Commit, 3),
            (Client::Java, TxnRequest::CommitOffsets, 3),
            (Client::Other, TxnRequest::Abort, 4),
            (Client::Other, TxnRequest::Produce, 10),
        ] {
            assert_eq!(code_for(client, request, version), ErrorCode::PRODUCER_FENCED);
        }
    }
}
