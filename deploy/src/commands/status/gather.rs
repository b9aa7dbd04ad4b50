//! What brokers and controllers say of their cluster. What cannot be asked is noted as unknown.

use std::time::Duration;

use metadata::feature::MIN_ISR_CONFIG;

use super::args::StatusArgs;
use super::partitions::{PartitionsView, judge, limits};
use super::quorum::{self, QuorumView};
use super::view::StatusView;
use super::{certificates, disks, held, leaderless, unserved};
use crate::cluster::access::Access;
use crate::cluster::ask::{self, BrokerView, ClusterView, TopicView};
use crate::cluster::client::Client;
use crate::cluster::quorum::Quorum;
use crate::commands::explain::{self, ExplanationView};
use crate::outcome::{ClientError, Failure};
use crate::typed::all;

/// How long a broker that answered may then be silent: a status is asked for when things are bad.
const PATIENCE: Duration = Duration::from_secs(5);

/// Looks at a cluster once.
///
/// # Errors
/// When no broker answers, and no controller was named.
pub async fn look(args: &StatusArgs, access: &Access) -> Result<StatusView, Failure> {
    match Client::connect(access).await {
        Ok(mut client) => {
            client.wait_at_most(PATIENCE);
            Ok(gather(client, args).await)
        }
        Err(error) if args.controllers.is_empty() => Err(error.into()),
        Err(error) => Ok(without_brokers(args, access, &error).await),
    }
}

/// What controllers alone can tell.
async fn without_brokers(args: &StatusArgs, access: &Access, error: &ClientError) -> StatusView {
    let quorum = quorum::by_controllers(&access.to(all(&args.controllers))).await;
    let mut certificates = certificates::Found::here(access);
    certificates.add_controllers(&quorum);
    StatusView {
        cluster_id: quorum.cluster_id.clone(),
        quorum: Some(quorum),
        brokers: None,
        log_dirs: Vec::new(),
        partitions: None,
        unserved: Vec::new(),
        transactions: None,
        certificates: certificates.views(),
        explained: None,
        unknown: vec![format!("brokers and partitions: {error}")],
    }
}

/// What can be asked; a broker without a quorum still tells what it knows.
async fn gather(mut client: Client, args: &StatusArgs) -> StatusView {
    let access = client.access().clone();
    let mut unknown = Vec::new();
    let cluster = known("the brokers", ask::cluster(&mut client).await, &mut unknown);
    if cluster.as_ref().is_some_and(|cluster| !cluster.fenced_listed) {
        unknown.push("fenced brokers are not listed: the broker is too old to be asked for them".to_owned());
    }
    let brokers = cluster.as_ref().map_or(&[][..], |cluster| &cluster.brokers);
    let one_after_the_other = async {
        let quorum = quorum(&mut client, args, cluster.as_ref(), &mut unknown).await;
        let partitions = partitions(&mut client, &mut unknown).await;
        let transactions = match &partitions {
            Some((_, topics)) => held::find(&client, topics, PATIENCE).await,
            None => None,
        };
        (quorum, partitions, transactions)
    };
    let ((quorum, partitions, transactions), disks, mut certificates) = tokio::join!(
        one_after_the_other,
        disks::of(brokers, &access),
        certificates::of(brokers, &access)
    );
    unknown.extend(disks.unknown);
    let (partitions, topics) = partitions.unzip();
    let topics = topics.unwrap_or_default();
    let unserved = unserved::find(&mut client, brokers, &topics, &disks.found).await;
    let seen = |mut broker: BrokerView| {
        broker.answers = disks.answers.get(&broker.id).copied();
        broker
    };
    if let Some(quorum) = &quorum {
        certificates.add_controllers(quorum);
    }
    let explained = explained(args, &access, partitions.as_ref()).await;
    let cluster_id = cluster.as_ref().map(|cluster| cluster.cluster_id.clone());
    StatusView {
        cluster_id,
        quorum,
        brokers: cluster.map(|cluster| cluster.brokers.into_iter().map(seen).collect()),
        log_dirs: disks.found,
        partitions,
        unserved,
        transactions,
        certificates: certificates.views(),
        explained,
        unknown,
    }
}

/// A status is whole without it: not everybody may ask controllers.
async fn explained(
    args: &StatusArgs,
    access: &Access,
    partitions: Option<&PartitionsView>,
) -> Option<ExplanationView> {
    partitions.filter(|it| {
        !it.leaderless.is_empty() || it.under_min_in_sync.as_ref().is_some_and(|few| !few.is_empty())
    })?;
    let asking = async { explain::of_cluster(&Quorum::find(access, all(&args.controllers)).await?).await };
    tokio::time::timeout(PATIENCE, asking).await.ok()?.ok()
}

async fn partitions(
    client: &mut Client,
    unknown: &mut Vec<String>,
) -> Option<(PartitionsView, Vec<TopicView>)> {
    let topics = known("the partitions", ask::all_topics(client).await, unknown)?;
    let names: Vec<String> = topics.iter().map(|topic| topic.name.clone()).collect();
    let configs = ask::topic_configs(client, &names, Some(&[MIN_ISR_CONFIG])).await;
    let limits = known(MIN_ISR_CONFIG, configs, unknown).map(|configs| limits(&configs));
    let mut view = judge(&topics, limits.as_ref());
    leaderless::ask_who_may_lead(client, &mut view.leaderless).await;
    Some((view, topics))
}

/// From the controllers that were named, from the broker, or from the controllers that the broker names.
async fn quorum(
    client: &mut Client,
    args: &StatusArgs,
    cluster: Option<&ClusterView>,
    unknown: &mut Vec<String>,
) -> Option<QuorumView> {
    const WHAT: &str = "the quorum";
    let brokers = cluster.map_or(&[][..], |cluster| &cluster.brokers);
    if !args.controllers.is_empty() {
        return Some(quorum::by_controllers(&client.access().to(all(&args.controllers))).await);
    }
    let mut refused = Vec::new();
    let cluster_id = cluster.map(|cluster| cluster.cluster_id.as_str());
    if let Some(Some(view)) = known(WHAT, quorum::by_broker(client, cluster_id).await, &mut refused) {
        return Some(view);
    }
    let addresses = known(WHAT, ask::controllers(client, brokers).await, &mut refused).flatten();
    let view = match addresses {
        Some(addresses) => Some(quorum::by_controllers(&client.access().to(addresses)).await),
        None => None,
    };
    if view.is_none() && refused.is_empty() {
        let line = "the quorum: brokers neither answer for it nor say where it is; name controllers with --controllers";
        refused.push(line.to_owned());
    }
    // Whoever leads now has told everything; why the broker could not is of no use any more.
    if view.as_ref().is_none_or(|view| view.leader.is_none()) {
        unknown.append(&mut refused);
    }
    view
}

/// An answer; none, with a line that says so, where there is none to be had.
fn known<T>(what: &str, answer: Result<T, Failure>, unknown: &mut Vec<String>) -> Option<T> {
    let failure = match answer {
        Ok(answer) => return Some(answer),
        Err(failure) => failure,
    };
    unknown.push(match failure {
        Failure::Client(ClientError::NotServed { .. }) => failure.to_string(),
        _ => format!("{what}: {failure}"),
    });
    None
}
