//! A controller's identity after data loss, and the cluster lineage that it belongs to.
#![cfg(feature = "ci")]

use std::fs::File;
use std::path::Path;

use grpc::v1;
use grpc::v1::broker_says::Says as SessionMessage;
use grpc::v1::controller_says::Says;
use grpc::v1::follow_event::Event;
use harness::controllers::{Controllers, Session, eventually, follow, registration};

use super::elections::directory_of;

/// Waits until all controllers are voters and this one has a new directory ID.
async fn wait_for_new_voter(controllers: &Controllers, index: usize, before: &str) {
    let id = 101 + i32::try_from(index).unwrap();
    eventually("it has its vote again", async || {
        let status = controllers.status(controllers.active().await).await?;
        let voter = status.voters.iter().find(|voter| voter.id == id)?;
        (status.voters.len() == 3 && voter.directory != before).then_some(())
    })
    .await;
}

fn truncate_to_half(path: &Path) {
    let file = File::options().write(true).open(path).unwrap();
    file.set_len(file.metadata().unwrap().len() / 2).unwrap();
}

#[tokio::test]
async fn controller_with_truncated_meta_properties_rejoins_as_a_voter() {
    let mut controllers = Controllers::start(3);
    let active = controllers.active().await;
    let index = (active + 1) % 3;
    let before = directory_of(&controllers, index, 101 + i32::try_from(index).unwrap()).await;
    controllers.terminate(index);
    truncate_to_half(&controllers.data_dir(index).join("meta.properties"));

    controllers.run(index);

    wait_for_new_voter(&controllers, index, &before).await;
    controllers.kill((active + 2) % 3);
    controllers.register(1).await;
}

/// All controllers restart together, and the damaged one starts first.
#[tokio::test]
async fn controller_with_a_corrupt_store_waits_for_the_others_to_elect_a_leader() {
    let mut controllers = Controllers::start(3);
    controllers.active().await;
    controllers.register(1).await;
    let before = directory_of(&controllers, 2, 103).await;
    (0..3).for_each(|index| controllers.kill(index));
    File::create(controllers.data_dir(2).join("metadata.floor")).unwrap();

    controllers.run(2);
    eventually("it found the damage", async || {
        let log = controllers.log(2);
        log.contains("the metadata log is damaged").then_some(())
    })
    .await;
    controllers.run(0);
    controllers.run(1);

    wait_for_new_voter(&controllers, 2, &before).await;
}

/// Returns the controller's response to a broker that registers with this metadata history.
async fn register_response(controllers: &Controllers, broker: i32, followed: v1::Followed) -> Says {
    let mut session = Session::open(controllers.channel(0)).await.unwrap();
    let mut registration = registration(broker);
    if let SessionMessage::Register(message) = &mut registration {
        message.followed = Some(followed);
    }
    session.send(registration).await;
    session.receive().await.unwrap()
}

/// A sole controller may lose its disk and bootstrap a new cluster with the same ID, or be restored from an older copy.
#[tokio::test]
async fn broker_from_another_lineage_is_rejected_with_the_next_step() {
    let controllers = Controllers::start(1);
    controllers.active().await;
    controllers.register(1).await;
    let hello = follow(controllers.channel(0), 0, 0, |_| true).await;
    let Some(Event::Hello(hello)) = &hello[0].event else {
        panic!("the first word is another one: {hello:?}");
    };
    let end = controllers.committed_end(0).await;
    let followed = |founding: &str, end, last_term| v1::Followed {
        founding: Some(founding.to_owned()),
        end,
        last_term,
    };
    let ours = hello.founding.clone().expect("it was founded by this release");
    let outsiders = [
        (2, followed("another", 0, 0)),
        (3, followed(&ours, end + 1_000_000, 1)),
        (4, followed(&ours, end, 77)),
    ];
    for (broker, outsider) in outsiders {
        let Says::Refused(refusal) = register_response(&controllers, broker, outsider.clone()).await else {
            panic!("taken: {outsider:?}");
        };
        assert_eq!(refusal.kind(), v1::RefusalKind::RolledBack);
        assert!(
            refusal.message.contains("millrace metadata restore"),
            "{refusal:?}"
        );
    }

    let term = controllers.status(0).await.unwrap().term;
    let known = register_response(&controllers, 5, followed(&ours, end, term)).await;
    assert!(matches!(known, Says::Registered(_)));
    let grown = register_response(&controllers, 3, followed(&ours, end, term)).await;
    assert!(
        matches!(grown, Says::Refused(_)),
        "the log has grown, and is still another one"
    );
    let without_lineage = register_response(&controllers, 3, followed(&ours, 0, 0)).await;
    assert!(matches!(without_lineage, Says::Registered(_)));
}
