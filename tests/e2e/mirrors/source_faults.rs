//! Sources that are lost, lose a broker, or forbid a group.

use tests::cluster::broker;
use tests::fixtures::mirrors::{
    builder, catch_up, commit, committed, create_mirror, start_source, try_write, wait_for_output, write,
};
use tests::fixtures::session::run;
use tests::queries;
use tests::raw::requests::NewTopic;

#[test]
fn a_forced_promotion_reports_what_may_be_missing() {
    let (mut source, standby) = (start_source(builder(1)), builder(1).start().unwrap());
    commit(&source, "billing", 6);
    create_mirror(&source, &standby, "");

    source.kill(broker(1)).unwrap();

    wait_for_output(
        &standby,
        "mirror status m",
        "problem: orders-0: cannot fetch from the source",
    );
    run(&standby, "mirror promote m --timeout 1ms").expect_exit(1, "if the source is lost, use --force");
    let promoted = run(&standby, "mirror promote m --force").success();
    assert!(
        promoted.contains("orders-0: records from offset 10 on, written after 20"),
        "{promoted}"
    );
    assert_eq!(try_write(&standby, "orders", "ours"), (0, 10));
    assert_eq!(committed(&standby, "billing").0, 6);

    source.start_all().unwrap();
    write(&source, "orders", 10..12);
    let report = run(&standby, "mirror verify m").expect_exit(3, "");
    assert!(report.contains("orders-0"), "{report}");
}

#[test]
fn a_mirror_resumes_while_its_only_bootstrap_server_is_down() {
    let mut source = builder(2).start().unwrap();
    let standby = builder(1).start().unwrap();
    queries::create_topic(
        &source.bootstrap(),
        NewTopic::new("orders", -1, -1).assigned(&[(0, &[2])]),
    )
    .unwrap();
    write(&source, "orders", 0..3);
    let first = source.address(broker(1)).unwrap();
    run(
        &standby,
        &format!("mirror create m --source {first} --topic orders"),
    )
    .success();
    run(&standby, "mirror pause m").success();
    write(&source, "orders", 3..5);
    source.terminate(broker(1)).unwrap();

    run(&standby, "mirror resume m").success();

    catch_up(&standby);
    run(&standby, "mirror promote m --quiet-period 0s").success();
    assert_eq!(try_write(&standby, "orders", "ours"), (0, 5));
}

#[test]
fn a_forbidden_group_keeps_its_copy_and_holds_up_no_other() {
    let source = start_source(
        builder(1)
            .set(
                "authorizer.class.name",
                "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            )
            .set("allow.everyone.if.no.acl.found", true),
    );
    let standby = builder(1).start().unwrap();
    commit(&source, "audit", 3);
    create_mirror(&source, &standby, "");

    run(
        &source,
        "acl add --deny User:ANONYMOUS --to describe --group audit",
    )
    .success();
    commit(&source, "billing", 6);

    wait_for_output(
        &standby,
        "mirror status m --sync",
        "cannot read the offsets of group audit",
    );
    assert_eq!(
        ["audit", "billing"].map(|group| committed(&standby, group).0),
        [3, 6]
    );
}
