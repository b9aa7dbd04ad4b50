//! Changes users' SCRAM credentials (R4.40, R4.41).

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use metadata::record::Record;
use metadata::security::{ITERATIONS_MAX, ITERATIONS_MIN, Operation, ScramMechanism};

use crate::command::{AlterUserScramCredentials, Reply, ScramOutcome, ScramUpsertion};
use crate::decision::{Decision, DecisionContext};
use crate::refusal::Refusal;

/// Changes SCRAM credentials, at most one per user in a request.
///
/// # Errors
/// The requester is not authorized. Errors for single users are in the reply.
pub fn alter(
    context: &DecisionContext<'_>,
    command: &AlterUserScramCredentials,
) -> Result<Decision, Refusal> {
    context.authorize_cluster(Operation::Alter)?;
    let mut users = UserResults::default();
    for (user, mechanism) in &command.deletions {
        users.validate(user, || validate_deletion(context, user, *mechanism));
    }
    for upsertion in &command.upsertions {
        users.validate(&upsertion.user, || validate_upsertion(upsertion));
    }
    let mut records = Vec::new();
    let mut outcomes = Vec::new();
    for user in users.order {
        let result = users.results.remove(user);
        outcomes.push(ScramOutcome {
            user: user.to_owned(),
            refusal: match result {
                Some(Err(refusal)) => Some(refusal),
                Some(Ok(record)) => {
                    records.push(record);
                    None
                }
                None => None,
            },
        });
    }
    Ok(Decision::with_records(
        records,
        Reply::ScramCredentialsAltered(outcomes),
    ))
}

/// The result for each user.
#[derive(Default)]
struct UserResults<'a> {
    order: Vec<&'a str>,
    results: BTreeMap<&'a str, Result<Record, Refusal>>,
}

impl<'a> UserResults<'a> {
    /// Validates one entry. A user's first error is kept; otherwise a second entry for the user fails as a duplicate.
    fn validate(&mut self, user: &'a str, validate: impl FnOnce() -> Result<Record, Refusal>) {
        match self.results.entry(user) {
            Entry::Vacant(vacant) => {
                vacant.insert(validate());
                self.order.push(user);
            }
            Entry::Occupied(mut current) if current.get().is_ok() => {
                let reason = format!(
                    "user {user:?} appears more than once; a request can change only one credential per user"
                );
                *current.get_mut() = Err(Refusal::DuplicateResource(reason));
            }
            Entry::Occupied(_) => {}
        }
    }
}

fn validate_deletion(context: &DecisionContext<'_>, user: &str, mechanism: i8) -> Result<Record, Refusal> {
    let mechanism = validate_user_and_mechanism(user, mechanism)?;
    if context.image.security.scram.get(user, mechanism).is_none() {
        let reason = format!("user {user:?} has no credential for {}", mechanism.name());
        return Err(Refusal::ResourceNotFound(reason));
    }
    Ok(Record::ScramCredentialSet {
        user: user.to_owned(),
        mechanism,
        credential: None,
    })
}

fn validate_upsertion(upsertion: &ScramUpsertion) -> Result<Record, Refusal> {
    let mechanism = validate_user_and_mechanism(&upsertion.user, upsertion.mechanism)?;
    let credential = &upsertion.credential;
    if !(ITERATIONS_MIN..=ITERATIONS_MAX).contains(&credential.iterations) {
        return Err(Refusal::UnacceptableCredential(format!(
            "invalid iteration count {}: it must be from {ITERATIONS_MIN} to {ITERATIONS_MAX}",
            credential.iterations
        )));
    }
    // Authentication could never succeed with keys of another length.
    let has_valid_length = |key: &[u8]| key.len() == mechanism.key_bytes();
    if !has_valid_length(&credential.stored_key) || !has_valid_length(&credential.server_key) {
        return Err(Refusal::UnacceptableCredential(
            "the salted password is empty".to_owned(),
        ));
    }
    Ok(Record::ScramCredentialSet {
        user: upsertion.user.clone(),
        mechanism,
        credential: Some(credential.clone()),
    })
}

/// Checks that the user name is not empty, and returns the mechanism if it is known.
fn validate_user_and_mechanism(user: &str, mechanism: i8) -> Result<ScramMechanism, Refusal> {
    if user.is_empty() {
        return Err(Refusal::UnacceptableCredential(
            "the user name is empty".to_owned(),
        ));
    }
    ScramMechanism::from_number(mechanism)
        .ok_or_else(|| Refusal::UnsupportedSaslMechanism(format!("unknown SCRAM mechanism {mechanism}")))
}
