//! Where every replica lies and how large it is, as the brokers tell it at one moment.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::join_all;
use wire::messages::describe_log_dirs::DescribeLogDirsResult;
use wire::messages::{DescribeLogDirsRequest, ListPartitionReassignmentsRequest};

use crate::cluster::access::Access;
use crate::cluster::ask::{self, BrokerView, CHANGE_TIMEOUT_MS};
use crate::cluster::client::Client;
use crate::cluster::refusal::refuse;
use crate::outcome::Failure;

/// A broker that is silent for longer gets no replicas.
const PATIENCE: Duration = Duration::from_secs(10);

/// Topic and partition.
pub type Name = (String, i32);

/// A cluster.
#[derive(Clone, Debug, Default)]
pub struct Picture {
    /// Those that are registered.
    pub brokers: BTreeMap<i32, Holder>,
    /// Every partition.
    pub partitions: BTreeMap<Name, Placed>,
    /// A topic that lies on some disk and is not among them: whoever asks may not see it, or it has just come or gone.
    pub unseen: Option<String>,
}

/// A broker.
#[derive(Clone, Debug, Default)]
pub struct Holder {
    /// Its rack.
    pub rack: Option<String>,
    /// How it is reached, if it is not fenced and answers.
    pub access: Option<Access>,
    /// Whether it takes new replicas.
    pub is_open: bool,
    /// Bytes that are free on its disks.
    pub free: u64,
}

/// A partition.
#[derive(Clone, Debug, Default)]
pub struct Placed {
    /// Its replicas once a move in progress is over, the preferred leader first.
    pub target: Vec<i32>,
    /// Those of them that are being copied.
    pub adding: Vec<i32>,
    /// Those that go then.
    pub removing: Vec<i32>,
    /// Who leads.
    pub leader: Option<i32>,
    /// Bytes, at each broker that says it.
    pub sizes: BTreeMap<i32, u64>,
}

impl Placed {
    /// Bytes of a whole replica.
    pub fn size(&self) -> u64 {
        self.sizes.values().copied().max().unwrap_or(0)
    }

    /// Bytes that a broker has still to copy.
    pub fn lacking(&self, broker: i32) -> u64 {
        self.size() - self.sizes.get(&broker).copied().unwrap_or(0)
    }

    /// Whether a move is in progress.
    pub fn is_moving(&self) -> bool {
        !self.adding.is_empty() || !self.removing.is_empty()
    }

    /// Whether one of these brokers has a replica, be it on its way in or out.
    pub fn lies_on(&self, brokers: &[i32]) -> bool {
        self.target
            .iter()
            .chain(&self.removing)
            .any(|id| brokers.contains(id))
    }
}

impl Picture {
    /// Looks at the cluster of a broker.
    ///
    /// # Errors
    /// When that one does not answer or refuses.
    pub async fn take(client: &mut Client) -> Result<Picture, Failure> {
        let mut picture = Picture {
            partitions: partitions(client).await?,
            ..Picture::default()
        };
        let brokers = ask::cluster(client).await?.brokers;
        let disks = join_all(brokers.iter().map(|broker| disks(broker, client.access()))).await;
        for (broker, told) in brokers.into_iter().zip(disks) {
            let (access, disks) = told.unzip();
            let disks = disks.unwrap_or_default();
            let holder = Holder {
                rack: broker.rack,
                access,
                is_open: disks
                    .iter()
                    .any(|disk| !disk.is_cordoned && !disk.error_code.is_error()),
                free: disks.iter().map(|disk| bytes(disk.usable_bytes)).sum(),
            };
            picture.brokers.insert(broker.id, holder);
            for topic in disks.into_iter().flat_map(|disk| disk.topics) {
                for one in topic.partitions {
                    match picture
                        .partitions
                        .get_mut(&(topic.name.clone(), one.partition_index))
                    {
                        Some(placed) => drop(placed.sizes.insert(broker.id, bytes(one.partition_size))),
                        None => picture.unseen = Some(topic.name.clone()),
                    }
                }
            }
        }
        Ok(picture)
    }
}

async fn partitions(client: &mut Client) -> Result<BTreeMap<Name, Placed>, Failure> {
    // First: after this answer the broker knows all that was decided before.
    let question = ListPartitionReassignmentsRequest {
        timeout_ms: CHANGE_TIMEOUT_MS,
        topics: None,
    };
    let (_, moving) = client.ask(0, &question).await?;
    refuse(
        moving.error_code,
        moving.error_message.as_deref(),
        "reassignments cannot be listed",
    )?;
    let mut all = BTreeMap::new();
    for topic in ask::all_topics(client).await? {
        for one in topic.partitions {
            let placed = Placed {
                target: one.replicas,
                leader: one.leader,
                ..Placed::default()
            };
            all.insert((topic.name.clone(), one.partition), placed);
        }
    }
    for topic in moving.topics {
        for mut one in topic.partitions {
            if let Some(placed) = all.get_mut(&(topic.name.clone(), one.partition_index)) {
                one.replicas.retain(|id| !one.removing_replicas.contains(id));
                placed.target = one.replicas;
                placed.adding = one.adding_replicas;
                placed.removing = one.removing_replicas;
            }
        }
    }
    Ok(all)
}

async fn disks(broker: &BrokerView, access: &Access) -> Option<(Access, Vec<DescribeLogDirsResult>)> {
    let own = access.to(vec![broker.endpoint.parse().ok().filter(|_| !broker.fenced)?]);
    let mut client = Client::connect(&own).await.ok()?;
    client.wait_at_most(PATIENCE);
    let (_, answer) = client
        .ask(
            5,
            &DescribeLogDirsRequest {
                topics: None,
                ..Default::default()
            },
        )
        .await
        .ok()?;
    Some((own, answer.results))
}

fn bytes(told: i64) -> u64 {
    u64::try_from(told).unwrap_or(0)
}
