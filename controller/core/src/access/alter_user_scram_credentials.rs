//! What users log in with by SCRAM (R4.40, R4.41).

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use metadata::access::{ITERATIONS_MAX, ITERATIONS_MIN, Operation, ScramMechanism};
use metadata::record::Record;

use crate::command::{AlterUserScramCredentials, Reply, ScramOutcome, ScramUpsertion};
use crate::decision::{Decision, View};
use crate::refusal::Refusal;

/// Changes credentials: one of each user in a request.
///
/// # Errors
/// When whoever asks may not. Refusals of single users are in the reply.
pub fn alter(view: &View<'_>, command: &AlterUserScramCredentials) -> Result<Decision, Refusal> {
    view.expect_on_cluster(Operation::Alter)?;
    let mut users = Users::default();
    for (user, mechanism) in &command.deletions {
        users.judge(user, || deletion(view, user, *mechanism));
    }
    for wish in &command.upsertions {
        users.judge(&wish.user, || upsertion(wish));
    }
    let mut records = Vec::new();
    let mut outcomes = Vec::new();
    for user in users.in_order {
        let result = users.results.remove(user);
        outcomes.push(ScramOutcome {
            user: user.to_owned(),
            refused: match result {
                Some(Err(refusal)) => Some(refusal),
                Some(Ok(record)) => {
                    records.push(record);
                    None
                }
                None => None,
            },
        });
    }
    Ok(Decision {
        records,
        ..Decision::of(Reply::ScramCredentialsAltered(outcomes))
    })
}

/// What comes of each user.
#[derive(Default)]
struct Users<'a> {
    in_order: Vec<&'a str>,
    results: BTreeMap<&'a str, Result<Record, Refusal>>,
}

impl<'a> Users<'a> {
    /// The first refusal of a user stays; whoever comes again without one is refused for that.
    fn judge(&mut self, user: &'a str, judge: impl FnOnce() -> Result<Record, Refusal>) {
        match self.results.entry(user) {
            Entry::Vacant(place) => {
                place.insert(judge());
                self.in_order.push(user);
            }
            Entry::Occupied(mut held) if held.get().is_ok() => {
                let why = format!(
                    "{user:?} is given more than once: one credential of a user is changed at a time"
                );
                *held.get_mut() = Err(Refusal::DuplicateResource(why));
            }
            Entry::Occupied(_) => {}
        }
    }
}

fn deletion(view: &View<'_>, user: &str, mechanism: i8) -> Result<Record, Refusal> {
    let mechanism = named(user, mechanism)?;
    if view.image.security.scram.get(user, mechanism).is_none() {
        let why = format!("{user:?} has no credential for {}", mechanism.name());
        return Err(Refusal::ResourceNotFound(why));
    }
    Ok(Record::ScramCredentialSet {
        user: user.to_owned(),
        mechanism,
        credential: None,
    })
}

fn upsertion(wish: &ScramUpsertion) -> Result<Record, Refusal> {
    let mechanism = named(&wish.user, wish.mechanism)?;
    let credential = &wish.credential;
    if !(ITERATIONS_MIN..=ITERATIONS_MAX).contains(&credential.iterations) {
        return Err(Refusal::UnacceptableCredential(format!(
            "{} iterations: {ITERATIONS_MIN} to {ITERATIONS_MAX} are taken",
            credential.iterations
        )));
    }
    // With keys of another length nobody could ever log in.
    let is_whole = |key: &[u8]| key.len() == mechanism.key_bytes();
    if !is_whole(&credential.stored_key) || !is_whole(&credential.server_key) {
        return Err(Refusal::UnacceptableCredential(
            "the salted password is empty".to_owned(),
        ));
    }
    Ok(Record::ScramCredentialSet {
        user: wish.user.clone(),
        mechanism,
        credential: Some(credential.clone()),
    })
}

/// The mechanism, where there is a user and there is such a one.
fn named(user: &str, mechanism: i8) -> Result<ScramMechanism, Refusal> {
    if user.is_empty() {
        return Err(Refusal::UnacceptableCredential("the user has no name".to_owned()));
    }
    ScramMechanism::from_number(mechanism)
        .ok_or_else(|| Refusal::UnsupportedSaslMechanism(format!("there is no SCRAM mechanism {mechanism}")))
}
