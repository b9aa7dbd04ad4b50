//! Decides whether a seed may replace a controller's metadata log. A restore must never discard a cluster that is in
//! use.

use std::collections::BTreeSet;

use bytes::Bytes;
use ids::MetadataOffset;
use metadata::batch::MetadataBatch;
use metadata::image::Image;

const NEXT_STEP: &str = "Only empty controllers can be restored. If this metadata is to be given up, stop every \
                         controller, move its metadata directory away, start it again, and repeat the restore";

/// Checks that the metadata is that of a new cluster, or of a restore from `restored_at` that no broker has used.
/// `log` has the batches of the Raft log: without a quorum, a controller does not apply the last of them.
///
/// # Errors
/// A message for the operator.
pub fn check_replaceable(
    mut image: Image,
    log: &[Bytes],
    restored_at: Option<MetadataOffset>,
    initial_users: &BTreeSet<String>,
) -> Result<(), String> {
    let unreadable = |error: String| format!("it cannot replay its metadata log: {error}. {NEXT_STEP}");
    for bytes in log {
        let batch = MetadataBatch::decode(bytes).map_err(|error| unreadable(error.to_string()))?;
        let applied = image.apply(&batch, batch.decided_in_term);
        applied.map_err(|error| unreadable(error.to_string()))?;
    }
    let Some(contents) = describe_contents(&image, initial_users) else {
        return Ok(());
    };
    let Some(restored_at) = restored_at else {
        return Err(format!("it is not empty ({contents}). {NEXT_STEP}"));
    };
    match (image.brokers.iter()).find(|(_, broker)| restored_at <= broker.registered_at) {
        None => Ok(()),
        Some((id, _)) => Err(format!(
            "it is not empty ({contents}): it was restored already, and broker {id} has registered since. \
             {NEXT_STEP}"
        )),
    }
}

/// Returns what the image has beyond the state of a new cluster.
fn describe_contents(image: &Image, initial_users: &BTreeSet<String>) -> Option<String> {
    let security = &image.security;
    let users = security
        .scram
        .iter()
        .filter(|(user, _)| !initial_users.contains(*user));
    let counts = [
        ("topics", image.topics.len()),
        ("ACLs", security.acls.len()),
        ("quotas", security.quotas.iter().count()),
        ("users", users.count()),
        ("policies", security.policies.len()),
    ];
    let present = counts.iter().filter(|(_, count)| *count > 0);
    let listed: Vec<String> = present.map(|(what, count)| format!("{what}: {count}")).collect();
    (!listed.is_empty()).then(|| listed.join(", "))
}

#[cfg(test)]
mod tests {
    use ids::{Term, TopicId, Uuid};
    use metadata::batch::Provenance;
    use metadata::record::Record;
    use metadata::security::{ScramCredential, ScramMechanism};

    use super::*;

    fn batch(base_offset: i64, record: Record) -> Bytes {
        let batch = MetadataBatch {
            decided_in_term: Term(1),
            base_offset: MetadataOffset(base_offset),
            provenance: Provenance::default(),
            records: vec![record],
        };
        batch.encode()
    }

    fn user(name: &str) -> Record {
        Record::ScramCredentialSet {
            user: name.into(),
            mechanism: ScramMechanism::Sha256,
            credential: Some(ScramCredential {
                salt: vec![1; 16].into(),
                stored_key: vec![2; 32].into(),
                server_key: vec![3; 32].into(),
                iterations: 4096,
            }),
        }
    }

    fn check(log: &[Bytes]) -> Result<(), String> {
        check_replaceable(Image::default(), log, None, &BTreeSet::from(["admin".to_owned()]))
    }

    #[test]
    fn only_the_initial_users_count_as_empty() {
        assert_eq!(check(&[batch(0, user("admin"))]), Ok(()));

        let reason = check(&[batch(0, user("admin")), batch(1, user("shop"))]).unwrap_err();
        assert!(reason.contains("(users: 1)"), "{reason}");
    }

    #[test]
    fn a_topic_that_is_not_applied_yet_prevents_a_restore() {
        let created = Record::TopicCreated {
            topic: TopicId(Uuid::from_random_bits(1 << 100)),
            name: "orders".into(),
        };

        let reason = check(&[batch(0, created)]).unwrap_err();
        assert!(reason.contains("(topics: 1)"), "{reason}");
    }

    #[test]
    fn a_log_that_cannot_be_read_prevents_a_restore() {
        let reason = check(&[Bytes::from_static(b"\xff")]).unwrap_err();
        assert!(reason.contains("cannot replay"), "{reason}");
    }
}
