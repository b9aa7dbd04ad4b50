//! Selections that match nothing or cannot be copied, and what a deleted mirror leaves behind.
#![cfg(feature = "ci")]

use harness::raw::Connection;
use harness::session::run;
use harness::{TIMEOUT, queries, wait};
use wire::messages::metadata::{MetadataRequest, MetadataRequestTopic};

use super::fixture::{builder, catch_up, create_mirror, start_source, write};

#[test]
fn no_command_reports_success_for_topics_that_are_not_copied() {
    let source = start_source(builder(1));
    let standby = builder(1).start().unwrap();
    run(&source, "topic create __connect_offsets").success();
    let from = format!("--source {}", source.bootstrap());

    let plan = run(&standby, &format!("mirror plan {from} --include .*")).success();
    assert!(plan.contains("__connect_offsets: --include skips"), "{plan}");
    let blocked = run(
        &standby,
        &format!("mirror plan {from} --topic orders --topic-config remote.storage.enable=true"),
    )
    .expect_exit(3, "");
    assert!(
        blocked.contains("topic orders cannot be created here"),
        "{blocked}"
    );

    run(&standby, &format!("mirror create m {from} --include ord*")).success();
    run(&standby, "mirror verify m").expect_exit(1, "no topic of the source is selected");
    run(&standby, "mirror promote m").expect_exit(1, "no topic of the source is selected");

    run(&standby, "topic create orders").success();
    run(
        &standby,
        "mirror update m --include ord.* --topic-config retention.ms=99999999",
    )
    .success();
    run(&standby, "mirror verify m").expect_exit(3, "topic orders has no copy");

    run(&standby, "topic delete orders").success();
    run(&standby, "mirror update m --no-topic-config retention.ms").success();
    run(&standby, "mirror update m --no-topic-config retention.ms").expect_exit(2, "has no --topic-config");
    run(&standby, "mirror promote m --quiet-period 0s").success();
    write(&standby, "orders", 10..12);
    let again = run(&standby, "mirror promote m --json").success();
    let again: serde_json::Value = serde_json::from_str(&again).unwrap();
    assert_eq!(again["partitions"][0]["topic"], "orders");
    assert_eq!(again["partitions"][0]["high_watermark"], 10);
}

#[test]
fn a_name_that_the_source_has_is_not_created_automatically() {
    let source = start_source(builder(1));
    let standby = builder(1).set("auto.create.topics.enable", true).start().unwrap();
    create_mirror(&source, &standby, "");
    run(&standby, "topic delete orders").success();

    let topics = ["orders", "local"].map(|name| MetadataRequestTopic {
        name: Some(name.to_owned()),
        ..Default::default()
    });
    let request = MetadataRequest {
        topics: Some(topics.into()),
        allow_auto_topic_creation: true,
        ..Default::default()
    };
    Connection::open(&standby.bootstrap())
        .unwrap()
        .call(12, &request)
        .unwrap();

    wait::until("the other topic", TIMEOUT, || {
        queries::leader(&standby.bootstrap(), "local", 0)
    })
    .unwrap();
    catch_up(&standby);
    run(&standby, "mirror verify m").success();
}

#[test]
fn deleting_a_mirror_with_its_topics_revokes_what_it_has_granted() {
    let guarded = || builder(1).authorizer().set("super.users", "User:ANONYMOUS");
    let source = start_source(guarded());
    let standby = guarded().start().unwrap();
    run(&source, "acl add --allow User:bob --to read --topic orders").success();
    run(&standby, "acl add --allow User:ann --to read --topic orders").success();
    create_mirror(&source, &standby, " --acls");
    assert!(run(&standby, "acl list").success().contains("User:bob"));

    run(&standby, "mirror delete m --delete-topics").success();

    let acls = run(&standby, "acl list").success();
    assert!(acls.contains("User:ann") && !acls.contains("User:bob"), "{acls}");
}
