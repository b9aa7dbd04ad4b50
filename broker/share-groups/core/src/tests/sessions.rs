//! Share sessions.

use broker_core::testing::partition;

use crate::{SessionEpoch, SessionKey, SessionRefusal, ShareSessions};

fn key(member: &str) -> SessionKey {
    SessionKey {
        group: "g".into(),
        member: member.into(),
    }
}

#[test]
fn a_full_cache_still_replaces_a_session() {
    let mut sessions = ShareSessions::new(1);

    assert_eq!(sessions.open(key("a"), 1), Ok(None));
    assert_eq!(sessions.open(key("b"), 2), Err(SessionRefusal::LimitReached));
    assert_eq!(sessions.open(key("a"), 3), Ok(Some(1)));
}

#[test]
fn only_the_next_epoch_and_the_closing_one_are_accepted() {
    let mut sessions = ShareSessions::new(1);
    sessions.open(key("a"), ()).unwrap();

    let accepted =
        [0, 2, 1, 1, 2, -1, -2].map(|epoch| sessions.advance(&key("a"), SessionEpoch(epoch)).is_ok());

    assert_eq!(accepted, [false, false, true, false, true, true, false]);
    assert_eq!(
        sessions.advance(&key("b"), SessionEpoch(1)),
        Err(SessionRefusal::NotFound)
    );
}

#[test]
fn each_fetch_starts_at_the_next_partition() {
    let mut sessions = ShareSessions::new(1);
    sessions.open(key("a"), ()).unwrap();

    assert_eq!(
        sessions
            .update_partitions(&key("a"), &[0, 1, 2].map(partition), &[])
            .unwrap(),
        [0, 1, 2].map(partition)
    );
    assert_eq!(
        sessions
            .update_partitions(&key("a"), &[], &[partition(1)])
            .unwrap(),
        [2, 0].map(partition)
    );
    assert_eq!(sessions.partition_count(), 2);
}
