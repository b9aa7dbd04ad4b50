//! Tests of a cluster's initial credentials.

use controller_core::settings::Settings;
use metadata::feature::bootstrap_records;
use metadata::image::Image;
use metadata::record::Record;
use metadata::security::{ScramCredential, ScramMechanism::Sha256};

use crate::fixture::{CommitMode, Fixture, settings};

fn credential(salt: &'static str) -> ScramCredential {
    ScramCredential {
        salt: salt.into(),
        stored_key: "stored".into(),
        server_key: "server".into(),
        iterations: 4096,
    }
}

fn with_initial(users: &[&str]) -> Settings {
    let user = |name: &&str| ((*name).to_owned(), Sha256, credential("initial"));
    Settings {
        initial_credentials: users.iter().map(user).collect(),
        ..settings(&[])
    }
}

fn set(user: &str, credential: Option<ScramCredential>) -> Record {
    Record::ScramCredentialSet {
        user: user.to_owned(),
        mechanism: Sha256,
        credential,
    }
}

#[test]
fn initial_credentials_are_written_only_once() {
    let fixture = Fixture::new(with_initial(&["alice"]));
    assert!(fixture.image().security.is_bootstrapped);
    assert_eq!(
        fixture.image().security.scram.get("alice", Sha256),
        Some(&credential("initial"))
    );

    let mut deleted = fixture.image().clone();
    deleted.replay(&set("alice", None)).unwrap();
    let mut later = Fixture::follower(with_initial(&["alice", "bob"]), deleted);
    later.become_leader();
    assert_eq!(later.image().security.scram.iter().count(), 0);
    assert_eq!(later.take_committed(), []);
}

#[test]
fn initial_credentials_do_not_overwrite_existing_ones() {
    let mut image = Image::default();
    image.replay_all(&bootstrap_records(1, &[])).unwrap();
    image.replay(&set("alice", Some(credential("own")))).unwrap();
    let mut fixture = Fixture::follower(with_initial(&["alice", "bob"]), image);

    fixture.become_leader();

    let scram = &fixture.image().security.scram;
    assert_eq!(scram.get("alice", Sha256), Some(&credential("own")));
    assert_eq!(scram.get("bob", Sha256), Some(&credential("initial")));
}

#[test]
fn cluster_without_initial_credentials_can_get_them_later() {
    let fixture = Fixture::new(settings(&[]));
    assert!(!fixture.image().security.is_bootstrapped);
}

#[test]
fn rejected_initial_credentials_are_proposed_again() {
    let mut fixture = Fixture::follower(with_initial(&["alice"]), Image::default());
    fixture.commit_mode = CommitMode::Manual;
    fixture.become_leader();
    fixture.commit();
    fixture.reject_proposal();
    fixture.commit_all();
    assert!(fixture.image().security.is_bootstrapped);
}
