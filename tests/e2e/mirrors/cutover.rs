//! What follows the source, and the promotion.

use tests::fixtures::mirrors::{
    TIMEOUT, builder, catch_up, commit, committed, create_mirror, start_source, wait_for_output,
};
use tests::fixtures::session::run;
use tests::raw::requests::NewTopic;
use tests::{queries, wait};

#[test]
fn topics_partitions_configs_log_starts_and_offsets_follow() {
    let (source, standby) = (start_source(builder(1)), builder(1).start().unwrap());
    let selection = format!("--source {} --include .* --exclude tmp.*", source.bootstrap());
    run(
        &source,
        "config set topic:orders unclean.leader.election.enable=true",
    )
    .success();
    commit(&source, "billing", 4);
    let plan = run(&standby, &format!("mirror plan {selection}")).success();
    assert!(
        plan.contains("to copy: 1 topic") && plan.contains("offsets of 1 group"),
        "{plan}"
    );
    assert!(
        plan.contains(r#"unclean.leader.election.enable is "true" at the source and "false" here"#),
        "{plan}"
    );
    create_mirror(&source, &standby, " --exclude tmp.* --groups b.*");
    assert_eq!(
        committed(&standby, "billing"),
        (4, Some(-1), Some("checkpoint".to_owned()))
    );

    for name in ["refunds", "tmp-1"] {
        queries::create_topic(&source.bootstrap(), NewTopic::new(name, 2, 1)).unwrap();
    }
    let mut leader = queries::leader(&source.bootstrap(), "orders", 0).unwrap();
    assert_eq!(leader.create_partitions("orders", 3).unwrap(), 0);
    assert_eq!(leader.delete_records("orders", 0, 3).unwrap(), (0, 3));
    run(&source, "config set topic:orders retention.ms=123456789").success();
    let mut coordinator = queries::loaded_coordinator(&standby.bootstrap(), "busy").unwrap();
    coordinator.join_alone("busy", 600_000).unwrap();
    for (group, offset) in [("billing", 2), ("beyond", 99), ("busy", 5), ("other", 5)] {
        commit(&source, group, offset);
    }
    catch_up(&standby);

    let count =
        |topic| queries::partitions(&standby.bootstrap(), topic).map_or(0, |partitions| partitions.len());
    assert_eq!(["orders", "refunds", "tmp-1"].map(count), [3, 2, 0]);
    let mut local = queries::leader(&standby.bootstrap(), "orders", 0).unwrap();
    assert_eq!(
        local.describe_config(2, "orders", "retention.ms").unwrap().value,
        "123456789"
    );
    wait::until_equal("the log start", TIMEOUT, 3, || {
        Ok(local.list_offset("orders", 0, -2)?.2)
    })
    .unwrap();
    let offset = |group| committed(&standby, group).0;
    assert_eq!(
        ["billing", "beyond", "busy", "other"].map(offset),
        [2, 10, -1, -1]
    );
    assert_ne!(local.create_partitions("orders", 4).unwrap(), 0);
    wait_for_output(&standby, "mirror status", "keep their own offsets: busy");

    run(&standby, "mirror delete m").expect_exit(1, "--delete-topics");
    run(&standby, "features downgrade --feature millrace.version=6").expect_exit(1, "mirror");
    run(&standby, "mirror delete m --delete-topics").success();
    assert_eq!(["orders", "refunds"].map(count), [0, 0]);
}
