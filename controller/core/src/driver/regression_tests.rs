//! Minimal regression tests for bugs that the simulator found.

use std::sync::Arc;

use config::{NodeConfig, NodeId, Role as NodeRole, TopicDefaults};
use ids::{MetadataOffset, Term};
use metadata::image::Image;

use super::event::{Effect, Entry, Event, LogPosition};
use super::*;

fn settings() -> Settings {
    Settings {
        authorizer: None,
        initial_credentials: Vec::new(),
        initial_levels: Vec::new(),
        mutation_window: Duration::from_secs(11),
        cluster_id: "stories".to_owned(),
        session_timeout: Duration::from_secs(9),
        unclean_election_wait: Duration::from_secs(30),
        restart_lease_timeout: Duration::from_secs(600),
        restart_isr_margin: 0,
        diskless_balance_delay: Duration::ZERO,
        disconnect_grace: Duration::from_secs(1),
        closed_port_grace: Duration::ZERO,
        witness_silence_timeout: None,
        heartbeat_interval: Duration::from_secs(2),
        idle_interval: None,
        quorum_lease: Duration::from_millis(150),
        demotion_timeout: Duration::from_millis(300),
        leader_imbalance_check_interval: None,
        topics: TopicDefaults {
            partitions: 1,
            replication_factor: 1,
            auto_create: false,
            delete_enabled: true,
        },
        node: Arc::new(NodeConfig::with_defaults(NodeRole::Controller, NodeId(1))),
    }
}

fn proposals(effects: &[Effect]) -> Vec<MetadataOffset> {
    let base = |effect: &Effect| match effect {
        Effect::Propose { base_offset, .. } => Some(*base_offset),
        _ => None,
    };
    effects.iter().filter_map(base).collect()
}

/// If the bootstrap records were not proposed again, every broker that registered would be rejected for not supporting
/// the cluster's metadata version.
#[test]
fn rejected_bootstrap_records_are_proposed_again() {
    let mut driver = Driver::new(settings(), Image::default(), LogPosition(0));
    let (now, term) = (Now::default(), Term(1));
    let events = [
        Event::BecameLeader {
            term,
            log_end: LogPosition(1),
        },
        Event::QuorumAcknowledged { term, at: now.at },
        Event::Applied {
            position: LogPosition(1),
            term,
            entry: Entry::Blank,
        },
    ];
    let first: Vec<Effect> = events
        .into_iter()
        .flat_map(|event| driver.step(now, event))
        .collect();
    assert_eq!(proposals(&first), [MetadataOffset(0)]);

    let base_offset = MetadataOffset(0);
    let again = driver.step(now, Event::ProposalRejected { term, base_offset });

    assert_eq!(proposals(&again), [MetadataOffset(0)]);
}
