//! What this cluster has or lacks before a mirror is created.
#![cfg(feature = "ci")]

use harness::session::{RunningCommand, run, run_with_input, wait_for_output};

use super::fixture::{builder, commit, create_mirror, start_source};

#[test]
fn a_plan_is_blocked_by_what_keeps_the_mirror_from_storing_anything() {
    let source = start_source(builder(1));
    let standby = builder(1)
        .set("offsets.topic.replication.factor", 3)
        .start()
        .unwrap();
    let plan = |options: &str| {
        let line = format!(
            "mirror plan --source {} --topic orders{options}",
            source.bootstrap()
        );
        run(&standby, &line)
    };
    let expect_blocker = |options: &str, words: &str| {
        let output = plan(options).expect_exit(3, "");
        assert!(output.contains(words), "{output}");
    };
    plan("").success();

    expect_blocker(" --replication-factor 3", "orders cannot be created");
    expect_blocker(" --topic-config diskless.enable=true", "orders cannot be created");
    run(
        &standby,
        "policy set team --principal User:team --topic-prefix ord --replication-factor 2..",
    )
    .success();
    expect_blocker("", "team");
    run(&standby, "policy set wide --partitions 2..").success();
    expect_blocker("", "wide");
    commit(&source, "billing", 4);
    expect_blocker("", "offsets.topic.replication.factor");
}

#[test]
fn a_revoked_acl_that_the_mirror_has_not_added_is_listed() {
    let guarded = || builder(1).authorizer().set("super.users", "User:ANONYMOUS");
    let source = start_source(guarded());
    let standby = guarded().start().unwrap();
    let rules = [
        "--allow User:bob --to write --topic orders",
        "--allow User:eve --to read --group billing",
    ];
    for rule in rules {
        run(&source, &format!("acl add {rule}")).success();
        run(&standby, &format!("acl add {rule}")).success();
    }
    let plan = format!(
        "mirror plan --source {} --topic orders --acls",
        source.bootstrap()
    );
    assert!(run(&standby, &plan).success().contains("has these ACLs already"));
    create_mirror(&source, &standby, " --acls");
    assert!(!run(&standby, "mirror status m --sync").success().contains("ACL"));

    for rule in rules {
        run(&source, &format!("acl remove {rule}")).success();
    }

    let status = run(&standby, "mirror status m --sync").success();
    assert!(
        status.contains("User:bob") && status.contains("User:eve"),
        "{status}"
    );
}

#[test]
fn a_copy_of_a_moving_topic_gets_its_replication_factor() {
    let source = start_source(builder(2));
    let standby = builder(2).start().unwrap();
    run(&source, "partition move orders-0 --to 1").success();
    run_with_input(
        &source,
        "produce orders",
        format!("{}\n", "x".repeat(9_999)).repeat(400),
    )
    .success();
    let _slow = RunningCommand::spawn(&source.bootstrap(), "partition move orders-0 --to 2 --throttle 1");
    wait_for_output(&source, "partition reassignments", "orders-0");

    create_mirror(&source, &standby, "");

    let listed = run(&standby, "export").success();
    assert!(listed.contains("replication-factor: 1"), "{listed}");
}
