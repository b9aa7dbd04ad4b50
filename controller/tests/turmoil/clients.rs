//! The simulated load: bursts of producer ID requests to the active controller, so that batches are decided on top of
//! uncommitted ones. Each block must be allocated only once, and every allocation is recorded in the history.

use std::sync::Arc;
use std::time::Duration;

use controller::inbox::{CommandOrigin, CommandQueue, PendingResult};
use controller_core::command::{Command, RegisterBroker, Reply};
use host::{Entropy, SeededEntropy};
use ids::{BrokerEpoch, BrokerId, DirectoryId, IncarnationId, Uuid};
use metadata::feature;
use metadata::record::{Endpoint, SecurityProtocol};

use crate::history::{NodeIndex, Observation};
use crate::node_host::World;
use crate::process::sleep;
use crate::streams;

/// The maximum number of commands in a burst.
const BURST_MAX: u64 = 8;
/// The maximum pause between bursts.
const PAUSE_MAX_MS: u64 = 60;

/// Sends requests whenever this node is active, until the process exits.
pub async fn run(world: Arc<World>, node: NodeIndex, incarnation: u32, inbox: CommandQueue) {
    let rng = SeededEntropy::new(streams::seed_for(
        world.seed,
        streams::LOAD,
        (node as u64) << 32 | u64::from(incarnation),
    ));
    let mut active = inbox.watch_active();
    loop {
        let Ok(term) = active.wait_for(Option::is_some).await.map(|term| *term) else {
            return;
        };
        let term = term.map_or(0, |term| term.0);
        if let Some(epoch) = register(&inbox, node).await {
            while active.borrow_and_update().is_some_and(|now| now.0 == term) {
                burst(&world, node, term, epoch, &inbox, 1 + rng.below(BURST_MAX)).await;
                sleep(Duration::from_millis(rng.below(PAUSE_MAX_MS))).await;
            }
        }
        // An immediate retry could be rejected again without time advancing.
        sleep(Duration::from_millis(5)).await;
    }
}

async fn submit(inbox: &CommandQueue, command: Command) -> PendingResult {
    let arrived = inbox.now();
    inbox
        .submit(command, CommandOrigin::default(), None, arrived)
        .await
}

async fn register(inbox: &CommandQueue, node: NodeIndex) -> Option<BrokerEpoch> {
    let number = node as u128 + 1;
    let id = |low: u128| Uuid::from_random_bits((1 << 100) + low);
    let command = RegisterBroker {
        broker: BrokerId(i32::try_from(number).expect("few")),
        cluster_id: None,
        incarnation: IncarnationId(id(number)),
        endpoints: vec![Endpoint {
            listener: "PLAINTEXT".into(),
            host: format!("broker-{number}"),
            port: 9092,
            security: SecurityProtocol::Plaintext,
        }],
        features: feature::supported_features(),
        rack: None,
        directories: vec![DirectoryId(id(1_000 + number))],
        previous_epoch: None,
        unserved_incarnations: Vec::new(),
        static_min_isr: Some(1),
        has_object_store: false,
        is_ephemeral: false,
    };
    match submit(inbox, Command::RegisterBroker(command))
        .await
        .wait()
        .await
        .result
    {
        Ok(Reply::Registered { epoch }) => Some(epoch),
        _ => None,
    }
}

async fn burst(
    world: &World,
    node: NodeIndex,
    term: u64,
    epoch: BrokerEpoch,
    inbox: &CommandQueue,
    count: u64,
) {
    let broker = BrokerId(i32::try_from(node + 1).expect("few"));
    let mut pending_results = Vec::new();
    for _ in 0..count {
        pending_results.push(submit(inbox, Command::AllocateProducerIds { broker, epoch }).await);
    }
    for pending in pending_results {
        match pending.wait().await.result {
            Ok(Reply::ProducerIds { first, .. }) => {
                let first = first.0;
                world.record(Observation::Acknowledged { node, term, first });
            }
            _ => world.record(Observation::Rejected { node }),
        }
    }
}
