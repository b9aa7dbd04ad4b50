//! The list of differences that `plan` and `promote` share.
#![cfg(feature = "ci")]

use harness::cluster::Cluster;
use harness::session::run;
use serde_json::Value;

use super::fixture::{builder, commit, create_mirror, start_source};

fn differences(standby: &Cluster, line: &str) -> Value {
    let output: Value = serde_json::from_str(&run(standby, &format!("{line} --json")).success()).unwrap();
    output["differences"].clone()
}

#[test]
fn a_plan_and_a_promotion_list_the_same_differences() {
    let guarded = || builder(1).authorizer().set("super.users", "User:ANONYMOUS");
    let source = start_source(guarded().set("log.segment.bytes", 5_000_000));
    let standby = guarded().start().unwrap();
    commit(&source, "billing", 4);
    commit(&source, "trial", 4);
    for line in [
        "topic create tmp",
        "config set group:billing consumer.session.timeout.ms=50000",
        "acl add --allow User:ops --to alter --cluster",
        "acl add --allow User:reader --to read --topic *",
        "quota set --user alice producer_byte_rate=1024",
    ] {
        run(&source, line).success();
    }
    run(&standby, "topic create local").success();
    let options = " --exclude tmp --groups billing --acls";

    let planned = differences(
        &standby,
        &format!(
            "mirror plan --source {} --include .*{options}",
            source.bootstrap()
        ),
    );
    create_mirror(&source, &standby, options);
    let promoted = differences(&standby, "mirror promote m --quiet-period 0s");

    assert_eq!(planned, promoted);
    let entries = planned.as_array().unwrap().iter();
    let listed: Vec<String> = entries
        .map(|entry| format!("{} {}", entry["kind"], entry["names"][0]).replace('"', ""))
        .collect();
    assert_eq!(
        listed,
        [
            "skipped_topic tmp",
            "topic_config orders",
            "group trial",
            "group_config billing",
            "acl --allow User:ops --to alter --cluster",
            "acl --allow User:reader --to read --topic '*'",
            "quota user alice",
        ],
        "{planned:#}"
    );
    let acls = run(&standby, "acl list --topic local").success();
    assert!(!acls.contains("User:reader"), "{acls}");
    assert!(
        run(&standby, "acl list --topic orders")
            .success()
            .contains("User:reader")
    );
}
