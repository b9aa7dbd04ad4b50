//! The connected clients whose behaviour a feature upgrade changes. Does no I/O.

use cli_client::connected_clients::{ClientIdentity, ConnectedClient};
use metadata::feature::{GROUP_VERSION, SHARE_VERSION, STREAMS_VERSION, TRANSACTION_VERSION};
use metadata_history::what_if::UpgradePreview;
use serde::Serialize;
use wire::ApiKey;

/// The number of clients that the text names for each feature.
const NAMES_MAX: usize = 20;

/// A client, and what changes for it.
#[derive(Debug, Serialize)]
pub struct AffectedClient<'a> {
    #[serde(flatten)]
    identity: &'a ClientIdentity,
    effect: &'static str,
}

/// Returns true if clients can tell the levels of this upgrade apart.
pub fn is_visible_to_clients(upgrade: &UpgradePreview) -> bool {
    group_api(upgrade).is_some() || enables_transactions_v2(upgrade)
}

/// Returns the clients for which the upgrade changes something.
pub fn affected<'a>(upgrade: &UpgradePreview, clients: &'a [ConnectedClient]) -> Vec<AffectedClient<'a>> {
    let affected = clients.iter().filter_map(|client| {
        Some(AffectedClient {
            identity: &client.identity,
            effect: effect(upgrade, client)?,
        })
    });
    affected.collect()
}

/// Puts the affected clients into words.
pub fn lines(affected: &[AffectedClient<'_>]) -> Vec<String> {
    let line = |AffectedClient { identity, effect }: &AffectedClient<'_>| {
        let library = identity.library.as_ref().zip(identity.version.as_ref());
        let library = library.map_or("unknown library".to_owned(), |(name, version)| {
            format!("{name} {version}")
        });
        format!(
            "  client {} at {} ({library}) {effect}",
            identity.client_id, identity.host
        )
    };
    let omitted = affected.len().saturating_sub(NAMES_MAX);
    let more = (omitted > 0).then(|| format!("  and {omitted} more clients; --json lists all"));
    affected.iter().take(NAMES_MAX).map(line).chain(more).collect()
}

fn effect(upgrade: &UpgradePreview, client: &ConnectedClient) -> Option<&'static str> {
    if group_api(upgrade).is_some_and(|api| client.uses(api)) {
        return Some("is rejected now, and could then join its group");
    }
    let is_transactional = [
        ApiKey::AddPartitionsToTxn,
        ApiKey::AddOffsetsToTxn,
        ApiKey::EndTxn,
    ]
    .into_iter()
    .any(|api| client.uses(api));
    // Below level 2 a client does not use the newer request versions, so only its library tells what it would do.
    let identity = &client.identity;
    let major = identity
        .version
        .as_ref()
        .and_then(|version| version.split('.').next()?.parse::<u32>().ok());
    let is_java = identity.library.as_deref() == Some("apache-kafka-java");
    (enables_transactions_v2(upgrade) && is_transactional).then_some(match major {
        Some(4..) if is_java => "would switch to transaction protocol 2 after its current transaction",
        Some(_) if is_java => {
            "would keep its transaction protocol, and so not be protected against late writes"
        }
        _ => "uses transactions, and would switch to protocol 2 if its library supports that",
    })
}

/// Returns the API with which members request the type of group that the upgrade turns on.
fn group_api(upgrade: &UpgradePreview) -> Option<ApiKey> {
    match (upgrade.feature.as_str(), upgrade.from) {
        (GROUP_VERSION, 0) => Some(ApiKey::ConsumerGroupHeartbeat),
        (SHARE_VERSION, 0) => Some(ApiKey::ShareGroupHeartbeat),
        (STREAMS_VERSION, 0) => Some(ApiKey::StreamsGroupHeartbeat),
        _ => None,
    }
}

fn enables_transactions_v2(upgrade: &UpgradePreview) -> bool {
    upgrade.feature == TRANSACTION_VERSION && upgrade.from < 2 && upgrade.to >= 2
}
