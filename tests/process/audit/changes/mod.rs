//! Sends each API that changes something: denied, partly invalid, and allowed. The audit events must agree with what has
//! changed, as other requests show it.
#![cfg(feature = "ci")]

mod case;
mod cluster;
mod groups;
mod security;
mod topics;

use anyhow::{Result, ensure};
use harness::cluster::{Cluster, ClusterBuilder};
use harness::session::run;
use harness::{TIMEOUT, wait};
use serde_json::Value;

use self::case::{Case, Target};
use super::fixture::{search, wait_for_event};
use crate::authentication::fixture::{builder, connect};
use crate::schema_registry::fixture::RegistryCluster;

/// A request that was sent, and whether it has changed each of its targets.
struct Observed {
    api: &'static str,
    user: &'static str,
    changes: Vec<(Target, bool)>,
}

fn run_case(cluster: &mut Cluster, case: &Case, number: usize) -> Result<Vec<Observed>> {
    let mut observed = Vec::new();
    if let Some([valid, _]) = case.whole {
        (case.prepare)(cluster, valid)?;
    }
    for (round, (user, targets)) in case.requests(number).into_iter().enumerate() {
        if case.whole.is_none() {
            targets
                .iter()
                .try_for_each(|target| (case.prepare)(cluster, &target.name))?;
        }
        let state = |target: &Target| (case.state)(cluster, &target.name);
        let before = targets.iter().map(state).collect::<Result<Vec<_>>>()?;
        // The failure marks the start of this request in the log.
        connect(cluster, "bob").delete_topics(&[&format!("mark-{number}-{round}")])?;
        (case.send)(cluster, &mut connect(cluster, user), &targets)?;
        let mut changes = Vec::new();
        for (target, before) in targets.iter().zip(before).rev() {
            if user == "ann" && target.is_valid {
                wait::until(&format!("a change of {}", target.name), TIMEOUT, || {
                    ensure!(state(target)? != before, "still {before}");
                    Ok(())
                })?;
            }
            changes.push((target.clone(), state(target)? != before));
        }
        observed.push(Observed {
            api: case.api,
            user,
            changes,
        });
    }
    Ok(observed)
}

/// Returns the status of each resource in the events of a request that concerns the target.
fn statuses<'a>(events: &'a [Value], request: &Observed, target: &Target) -> Vec<&'a str> {
    let user = format!("User:{}", request.user);
    let own = events
        .iter()
        .filter(|event| event["api"]["operation"] == request.api && event["actor"]["user"]["name"] == user);
    let mut found = Vec::new();
    for event in own {
        let resources = event["resources"].as_array().into_iter().flatten();
        // A token is named by its ID.
        let is_token = request.api.ends_with("Token");
        let named = resources.filter(|resource| is_token || resource.to_string().contains(&target.name));
        found.extend(named.map(|_| event["status"].as_str().unwrap()));
    }
    found
}

/// Runs the cases in a cluster in which ann may do everything, and eve nothing.
fn check(settings: ClusterBuilder, cases: &[Case]) -> Cluster {
    let settings = settings.set("audit.log.file", "audit.log");
    let mut cluster = RegistryCluster::start(settings, "SASL_PLAINTEXT")
        .unwrap()
        .cluster;
    let all = "--topic * --group * --user * --cluster";
    run(&cluster, &format!("acl create --allow User:ann --to all {all}")).success();
    let mut observed = Vec::new();
    for (number, case) in cases.iter().enumerate() {
        observed.extend(run_case(&mut cluster, case, number).expect(case.api));
    }

    let file = cluster.dir().join("audit.log").display().to_string();
    connect(&cluster, "bob").delete_topics(&["last"]).unwrap();
    wait_for_event(&cluster, &format!("{file} --kind admin --resource last"));
    let mut events = search(&cluster, &file).unwrap();
    events.retain(|event| {
        event["metadata"]["event_code"] == "admin" && event["dst_endpoint"]["name"] == "broker-1"
    });
    let by_request = events.split(|event| event["actor"]["user"]["name"] == "User:bob");
    assert_eq!(by_request.clone().count(), observed.len() + 2);
    for (request, events) in observed.iter().zip(by_request.skip(1)) {
        for (target, has_changed) in &request.changes {
            let expected = if *has_changed { "Success" } else { "Failure" };
            let found = statuses(events, request, target);
            let what = format!("{} of {} for {target:?}", request.api, request.user);
            assert_eq!(*has_changed, request.user == "ann" && target.is_valid, "{what}");
            assert!(
                !found.is_empty() && found.iter().all(|status| *status == expected),
                "{what}: {events:#?}"
            );
        }
    }
    cluster
}

#[test]
fn events_agree_with_the_changes_of_topics() {
    check(builder(2).directories(2), topics::CASES);
}

#[test]
fn events_agree_with_the_changes_of_groups() {
    check(
        builder(1).set("share.coordinator.state.topic.num.partitions", 1),
        groups::CASES,
    );
}

#[test]
fn events_agree_with_the_changes_of_security_settings() {
    check(builder(1), security::CASES);
}

#[test]
fn events_agree_with_the_changes_of_the_cluster() {
    let settings = builder(2)
        .controllers(2)
        .set("offsets.topic.replication.factor", 1);
    let cluster = check(settings, cluster::CASES);

    // The CLI can also send this to the controller, without a broker.
    let file = cluster.dir().join("audit.log");
    wait_for_event(
        &cluster,
        &format!("{} --operation ChangeVoter --resource 102", file.display()),
    );
}
