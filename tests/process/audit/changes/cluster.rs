//! The APIs that change schemas, mirrors, features and nodes.
#![cfg(feature = "ci")]

use anyhow::{Context as _, Result, anyhow};
use harness::cluster::{Cluster, broker, controller};
use harness::raw::Connection;
use harness::{TIMEOUT, quorum, wait};
use metadata::mirror::{MirrorAction, MirrorCommand, MirrorState};
use serde_json::json;
use wire::messages::{
    AlterMirrorRequest, CallSchemaRegistryRequest, RemoveRaftVoterRequest, UnregisterBrokerRequest,
    UnregisterControllerRequest, add_raft_voter, update_features,
};

use super::case::{Case, Target, lines_with, millrace, nothing};
use crate::mirrors;

#[rustfmt::skip] // One line each.
pub const CASES: &[Case] = &[
    Case { api: "CallSchemaRegistry POST", whole: Some(["orders-value", "broken-value"]), prepare: nothing, send: register, state: subject },
    Case { api: "AlterMirror", whole: Some(["standby", "absent"]), prepare: create_mirror, send: pause_mirror, state: mirror },
    Case { api: "UpdateFeatures", whole: Some(["transaction.version", "absent.version"]), prepare: nothing, send: downgrade, state: feature },
    Case { api: "RemoveRaftVoter", whole: Some(["102", "109"]), prepare: nothing, send: remove_voter, state: voter },
    Case { api: "AddRaftVoter", whole: Some(["102", "109"]), prepare: nothing, send: add_voter, state: voter },
    Case { api: "UnregisterController", whole: Some(["102", "109"]), prepare: retire_controller, send: unregister_controller, state: voter },
    Case { api: "UnregisterBroker", whole: Some(["2", "9"]), prepare: stop_broker, send: unregister_broker, state: registration },
];

fn image(cluster: &Cluster) -> Result<metadata::image::Image> {
    wait::until("the metadata", TIMEOUT, || {
        quorum::image(&cluster.address(quorum::active(cluster)?)?)
    })
}

fn subject(cluster: &Cluster, name: &str) -> Result<String> {
    lines_with(cluster, "schema list", name)
}

fn mirror(cluster: &Cluster, name: &str) -> Result<String> {
    Ok(lines_with(cluster, "mirror list", name)?
        .contains("paused")
        .to_string())
}

fn feature(cluster: &Cluster, name: &str) -> Result<String> {
    Ok(image(cluster)?.feature_level(name).to_string())
}

fn registration(cluster: &Cluster, id: &str) -> Result<String> {
    Ok(image(cluster)?
        .brokers
        .keys()
        .any(|broker| broker.to_string() == id)
        .to_string())
}

fn voter(cluster: &Cluster, id: &str) -> Result<String> {
    let status = quorum::status(&cluster.address(quorum::active(cluster)?)?)?;
    let id: i32 = id.parse()?;
    let is_voter = status.voters.iter().any(|voter| voter.id == id);
    let is_known = is_voter || status.removed.iter().any(|removed| removed.id == id);
    Ok(format!("{is_voter} {is_known}"))
}

/// The source stops at once, which does not matter for a pause.
fn create_mirror(cluster: &mut Cluster, name: &str) -> Result<()> {
    let source = mirrors::fixture::start_source(mirrors::fixture::builder(1));
    millrace(
        cluster,
        &format!(
            "mirror create {name} --source {} --topic orders",
            source.bootstrap()
        ),
    )
    .map(drop)
}

fn retire_controller(cluster: &mut Cluster, id: &str) -> Result<()> {
    millrace(cluster, &format!("controller remove {id}"))?;
    cluster.terminate(controller(2))?;
    // A controller cannot be unregistered while it is in this list.
    let voters = format!("101@{}", cluster.address(controller(1))?);
    cluster.configure(controller(1), &[("controller.quorum.voters", &voters)])?;
    cluster.restart(controller(1))?;
    quorum::active(cluster)?;
    wait::until("the brokers follow again", TIMEOUT, || {
        millrace(cluster, "status --check")
    })
    .map(drop)
}

fn stop_broker(cluster: &mut Cluster, _: &str) -> Result<()> {
    cluster.terminate(broker(2)).map(drop)
}

fn register(_: &Cluster, client: &mut Connection, targets: &[Target]) -> Result<()> {
    let item = json!({
        "method": "POST",
        "target": format!("/subjects/{}/versions", targets[0].name.replace('-', "%2D")),
        "body": json!({ "schema": targets[0].choose("\"long\"", "{") }).to_string(),
    });
    let request = CallSchemaRegistryRequest {
        method: "POST".to_owned(),
        target: "/millrace/batch".to_owned(),
        body: json!([item]).to_string().into(),
    };
    client.call(0, &request).map(drop)
}

fn pause_mirror(_: &Cluster, client: &mut Connection, targets: &[Target]) -> Result<()> {
    let command = MirrorCommand {
        mirror: targets[0].name.clone(),
        source_cluster_id: String::new(),
        action: MirrorAction::SetState(MirrorState::Paused),
    };
    let command = command.encode();
    client.call(0, &AlterMirrorRequest { command }).map(drop)
}

fn downgrade(_: &Cluster, client: &mut Connection, targets: &[Target]) -> Result<()> {
    const SAFE_DOWNGRADE: i8 = 2;
    let request = update_features::UpdateFeaturesRequest {
        feature_updates: vec![update_features::FeatureUpdateKey {
            feature: targets[0].name.clone(),
            max_version_level: 1,
            upgrade_type: SAFE_DOWNGRADE,
            ..Default::default()
        }],
        ..Default::default()
    };
    client.call(2, &request).map(drop)
}

fn directory(cluster: &Cluster) -> Result<ids::Uuid> {
    let status = quorum::status(&cluster.address(controller(2))?)?;
    status
        .directory
        .parse()
        .map_err(|_| anyhow!("no directory in {status:?}"))
}

fn remove_voter(cluster: &Cluster, client: &mut Connection, targets: &[Target]) -> Result<()> {
    let request = RemoveRaftVoterRequest {
        cluster_id: None,
        voter_id: targets[0].name.parse()?,
        voter_directory_id: directory(cluster)?,
    };
    client.call(0, &request).map(drop)
}

fn add_voter(cluster: &Cluster, client: &mut Connection, targets: &[Target]) -> Result<()> {
    let address = cluster.address(controller(2))?;
    let (host, port) = address.split_once(':').context("no port")?;
    let request = add_raft_voter::AddRaftVoterRequest {
        cluster_id: targets[0].choose(None, Some("other".to_owned())),
        timeout_ms: 30_000,
        voter_id: targets[0].name.parse()?,
        voter_directory_id: directory(cluster)?,
        listeners: vec![add_raft_voter::Listener {
            name: "CONTROLLER".to_owned(),
            host: host.to_owned(),
            port: port.parse()?,
        }],
        ack_when_committed: true,
    };
    client.call(0, &request).map(drop)
}

fn unregister_controller(_: &Cluster, client: &mut Connection, targets: &[Target]) -> Result<()> {
    let controller_id = targets[0].name.parse()?;
    client
        .call(0, &UnregisterControllerRequest { controller_id })
        .map(drop)
}

fn unregister_broker(_: &Cluster, client: &mut Connection, targets: &[Target]) -> Result<()> {
    let broker_id = targets[0].name.parse()?;
    client.call(0, &UnregisterBrokerRequest { broker_id }).map(drop)
}
