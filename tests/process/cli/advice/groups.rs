//! Groups whose members crash, time out, are rejected or fall behind.
#![cfg(feature = "ci")]

use anyhow::{Context as _, Result, ensure};
use harness::cluster::broker;
use harness::findings::Views;
use harness::raw::consumer_groups::ConsumerMember;
use harness::raw::{Batch, Connection};
use harness::session::{brokers, run};
use harness::{TIMEOUT, queries, wait};
use serde_json::Value;
use wire::messages::join_group::{JoinGroupRequest, JoinGroupRequestProtocol};
use wire::messages::leave_group::{LeaveGroupRequest, MemberIdentity};

use super::fixture::{check_ledger, wait_for_metric, write_ledger};
use crate::authentication::fixture as sasl;

/// Joins `mailer`, and leaves it without a commit.
fn crash(coordinator: &mut Connection) -> Result<()> {
    let mut member = ConsumerMember::new("mailer", "crashing", &["ledger"]);
    member.heartbeat(coordinator)?;
    member.leave(coordinator)
}

#[test]
fn a_crash_loop_is_named_with_its_record_until_that_is_skipped() -> Result<()> {
    let cluster = brokers(1).start()?;
    write_ledger(&cluster, &[1]);
    let mut coordinator =
        queries::loaded_coordinator(&cluster.bootstrap(), "mailer")?.with_client_id("mailer-1");
    coordinator.commit("mailer", "ledger", &[(0, 3)])?;
    let views = Views::open(&cluster)?;

    let finding = views.agree_while("group-crash-loop", || crash(&mut coordinator))?;

    assert!(
        finding
            .summary()
            .contains("mailer is still at offset 3 of ledger-0"),
        "{finding:?}"
    );
    let explained = run(&cluster, "explain group mailer").success();
    assert!(
        explained.contains("[group-crash-loop") && !explained.contains("start a consumer"),
        "{explained}"
    );
    assert!(
        views
            .follow(&finding.step(0), "")?
            .contains("mailer-1 at 127.0.0.1")
    );
    assert!(views.follow(&finding.step(1), "")?.starts_with("3\n4\n"));
    let log = cluster.log(broker(1))?;
    assert!(
        log.contains("a member has left its group") && log.contains("mailer-1"),
        "{log}"
    );
    wait_for_metric(&cluster, broker(1), "group-crash-loop", "application")?;
    run(&cluster, "status --check").success();

    assert!(finding.step(2).gives_up_data);
    views.follow(&finding.step(2), "")?;
    assert_eq!(coordinator.committed("mailer", "ledger", 1)?[0].offset, 4);
    views.cleared(&["group-crash-loop"])?;
    run(&cluster, "group delete mailer").success();
    run(&cluster, "group history mailer").expect_exit(1, "no such group");
    check_ledger(&cluster)
}

#[test]
fn timeouts_and_rejections_are_named_with_their_clients() -> Result<()> {
    let cluster = brokers(1).set("group.min.session.timeout.ms", 100).start()?;
    write_ledger(&cluster, &[1]);
    let mut coordinator = queries::loaded_coordinator(&cluster.bootstrap(), "polls")?;
    let views = Views::open(&cluster)?;
    let (member_id, _) = coordinator.join_alone("polls", 600_000)?;
    let member = MemberIdentity {
        member_id,
        group_instance_id: None,
        reason: Some("consumer poll timeout has expired.".to_owned()),
    };
    let leave = LeaveGroupRequest {
        group_id: "polls".to_owned(),
        members: vec![member],
        ..Default::default()
    };
    coordinator.call(5, &leave)?;
    coordinator.join_alone("silent", 2_000)?;
    coordinator.join_alone("mixed", 600_000)?;
    let protocol = JoinGroupRequestProtocol {
        name: "roundrobin".to_owned(),
        ..Default::default()
    };
    let join = JoinGroupRequest {
        group_id: "mixed".to_owned(),
        session_timeout_ms: 10_000,
        protocol_type: "consumer".to_owned(),
        protocols: vec![protocol],
        ..Default::default()
    };
    coordinator.call(3, &join)?;
    for id in ["first", "second"] {
        let mut member = ConsumerMember::new("twins", id, &["ledger"]).with_instance_id("pod-0");
        member.try_heartbeat(&mut Connection::open(&cluster.bootstrap())?.with_client_id(id))?;
    }

    for (code, group, parts) in [
        (
            "group-poll-timeout",
            "polls",
            ["consumer poll timeout has expired", "max.poll.interval.ms"],
        ),
        (
            "group-session-timeout",
            "silent",
            ["no heartbeat for 2 s", "killed"],
        ),
        (
            "group-assignors-differ",
            "mixed",
            ["its assignors: roundrobin", "the members support range"],
        ),
        (
            "group-instance-duplicated",
            "twins",
            ["rejected was client second", "with it was client first"],
        ),
    ] {
        assert_eq!(views.agree_on(code)?.0["subject"]["group"], group);
        let text = run(&cluster, &format!("group history {group}")).success();
        assert!(parts.iter().all(|part| text.contains(part)), "{text}");
    }
    Ok(())
}

#[test]
fn a_slow_group_is_falling_behind_and_a_fast_one_is_not() -> Result<()> {
    let cluster = brokers(1).start()?;
    write_ledger(&cluster, &[1]);
    let mut broker = queries::loaded_coordinator(&cluster.bootstrap(), "slow")?;
    let views = Views::open(&cluster)?;
    let mut rounds = 0;

    let finding = views.agree_while("group-falling-behind", || {
        rounds += 1;
        broker.produce("ledger", 0, 1, &Batch::new(&[b"x".as_slice(); 10]).bytes())?;
        broker.commit("slow", "ledger", &[(0, rounds)])?;
        broker
            .commit("fast", "ledger", &[(0, 10 + 10 * rounds)])
            .map(drop)
    })?;

    assert!(
        finding.summary().contains("it will meet the retention in 7 d"),
        "{finding:?}"
    );
    assert!(
        views
            .follow(&finding.step(1), "")?
            .contains("ledger: falling behind")
    );
    let last_words = |line: &str| {
        let table = run(&cluster, line).success();
        Vec::from_iter(
            table
                .lines()
                .filter_map(|row| row.split(' ').next_back().map(str::to_owned)),
        )
    };
    assert_eq!(
        last_words("group list")[1..],
        ["1", "1"],
        "scripts take the coordinator from the end"
    );
    assert_eq!(last_words("group list --wide")[2], "falling-behind");
    let groups: Value = serde_json::from_str(&run(&cluster, "group list --json").success())?;
    let trends = [0, 1].map(|index| (groups[index]["group"].as_str(), groups[index]["trend"].as_str()));
    assert_eq!(
        trends,
        [
            (Some("fast"), Some("keeping-up")),
            (Some("slow"), Some("falling-behind"))
        ]
    );
    assert!(groups[1]["time_behind_ms"].as_i64().context("a time")? > 10_000);
    Ok(())
}

#[test]
fn a_group_and_its_topic_are_named_only_to_those_who_may_describe_them() -> Result<()> {
    let cluster = sasl::builder(1).start()?;
    write_ledger(&cluster, &[1]);
    run(
        &cluster,
        "acl create --allow User:ann --to describe --group mailer",
    )
    .success();
    run(&cluster, "acl create --allow User:bob --to describe --cluster").success();
    let mut coordinator = queries::loaded_coordinator(&cluster.bootstrap(), "mailer")?;
    coordinator.commit("mailer", "ledger", &[(0, 3)])?;
    wait::until("the crash loop", TIMEOUT, || {
        crash(&mut coordinator)?;
        ensure!(
            run(&cluster, "group history mailer")
                .success()
                .contains("of ledger-0")
        );
        Ok(())
    })?;

    for line in [
        "group history mailer --json",
        "explain group mailer",
        "group list --json",
    ] {
        let text = sasl::run_as(&cluster, "ann", line).success();
        assert!(
            text.contains("group-crash-loop") && !text.contains("ledger"),
            "{line}: {text}"
        );
    }
    sasl::run_as(&cluster, "eve", "group history mailer").expect_exit(1, "GROUP_AUTHORIZATION_FAILED");
    assert!(
        !sasl::run_as(&cluster, "bob", "status --json")
            .success()
            .contains("mailer")
    );
    Ok(())
}
