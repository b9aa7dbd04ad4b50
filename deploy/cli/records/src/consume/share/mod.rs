//! `millrace consume --share-group`: a member of a share group that accepts each record once it is printed.

mod acquired;
mod membership;
mod session;

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

use cli_client::connection_config::ConnectionConfig;
use cli_client::{Cluster, TopicLeaders};
use cli_io::error::CliError;
use cli_io::terminal::eprint;
use cli_io::terminal::interrupt::Interrupt;
use futures::StreamExt as _;
use futures::future::{FutureExt as _, LocalBoxFuture, join_all};
use futures::stream::FuturesUnordered;
use ids::Uuid;
use tokio::time::{sleep, timeout};
use wire::messages::ShareFetchResponse;

use self::membership::Membership;
use self::session::Session;
use super::args::ConsumeArgs;
use super::connect;
use super::printer::Printer;
use super::timeout::ReadTimeout;

/// The pause after a failed fetch, and the longest time until a new assignment is noticed.
const BACKOFF: Duration = Duration::from_millis(100);
/// Timeout for the last acknowledgements and for leaving the group.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(5);

/// A finished fetch: the broker, and its session with the response.
type Fetched = (i32, Result<(Session, ShareFetchResponse), CliError>);

/// Prints records until the limit is reached or a signal arrives.
pub async fn consume(
    conn_config: &ConnectionConfig,
    args: &ConsumeArgs,
    group: &str,
    printer: &mut Printer,
    read_timeout: &Rc<ReadTimeout>,
    interrupt: &mut Interrupt,
) -> Result<(), CliError> {
    let connect = async {
        Ok((
            connect::to_topics(conn_config, args, read_timeout).await?,
            connect::again(conn_config).await?,
        ))
    };
    let Some(((cluster, topics), coordinator)) = read_timeout.run(interrupt, connect).await? else {
        return Ok(());
    };
    let mut membership = Membership::new(coordinator, group, &topics, Rc::clone(read_timeout));
    let mut fetcher = ShareFetcher {
        cluster,
        topics: topics.into_iter().map(|topic| (topic.id, topic)).collect(),
        identity: (group.to_owned(), membership.id().to_owned()),
        idle: BTreeMap::new(),
        fetching: BTreeSet::new(),
        fetches: FuturesUnordered::new(),
        needs_metadata: false,
    };
    let assigned = RefCell::default();
    let work = async {
        tokio::select! {
            printed = fetcher.run(&assigned, printer, read_timeout) => printed,
            failed = membership.run(&assigned) => failed,
        }
    };
    let outcome = read_timeout.run(interrupt, work).await;
    let closed = timeout(CLOSE_TIMEOUT, fetcher.close()).await;
    let _ = timeout(CLOSE_TIMEOUT, membership.leave()).await;
    outcome?;
    closed.unwrap_or_else(|_| {
        Err(CliError::Failed(
            "the last records may be delivered again: a broker did not confirm their acknowledgement in time"
                .to_owned(),
        ))
    })
}

/// Keeps one fetch in flight to each leader of an assigned partition.
struct ShareFetcher {
    cluster: Cluster,
    /// A recreated topic also keeps its old ID, which a response may still name.
    topics: BTreeMap<Uuid, TopicLeaders>,
    /// The group ID and the member ID.
    identity: (String, String),
    idle: BTreeMap<i32, Session>,
    fetching: BTreeSet<i32>,
    fetches: FuturesUnordered<LocalBoxFuture<'static, Fetched>>,
    needs_metadata: bool,
}

impl ShareFetcher {
    async fn run(
        &mut self,
        assigned: &RefCell<BTreeSet<(Uuid, i32)>>,
        printer: &mut Printer,
        read_timeout: &ReadTimeout,
    ) -> Result<(), CliError> {
        while printer.records_left() > 0 {
            self.start_fetches(&assigned.borrow(), printer.records_left());
            let fetched = tokio::select! {
                Some(fetched) = self.fetches.next() => Some(fetched),
                () = sleep(BACKOFF) => None,
            };
            let result = match fetched {
                Some(fetched) => self.on_fetched(fetched, printer).await,
                None => Ok(()),
            };
            match result {
                Err(error) if error.is_transient() => read_timeout.set_wait_reason(Some(error.to_string())),
                other => other?,
            }
            if std::mem::take(&mut self.needs_metadata) {
                sleep(BACKOFF).await;
                for name in BTreeSet::from_iter(self.topics.values().map(|topic| topic.name.clone())) {
                    match self.cluster.topic(&name).await {
                        Ok(topic) => {
                            self.topics.insert(topic.id, topic);
                        }
                        Err(error) if error.is_transient() => self.needs_metadata = true,
                        Err(error) => return Err(error),
                    }
                }
            }
        }
        Ok(())
    }

    fn start_fetches(&mut self, assigned: &BTreeSet<(Uuid, i32)>, records_left: u64) {
        let with_acknowledgements = self
            .idle
            .iter()
            .filter(|(_, session)| session.has_acknowledgements());
        let mut by_leader: BTreeMap<i32, BTreeSet<(Uuid, i32)>> = with_acknowledgements
            .map(|(id, _)| (*id, BTreeSet::new()))
            .collect();
        for &(topic_id, partition) in assigned {
            match self
                .topics
                .get(&topic_id)
                .and_then(|topic| topic.leader(partition))
            {
                Some(leader) => {
                    by_leader.entry(leader).or_default().insert((topic_id, partition));
                }
                None => self.needs_metadata = true,
            }
        }
        for (broker, partitions) in by_leader
            .into_iter()
            .filter(|(broker, _)| self.fetching.insert(*broker))
        {
            let idle = self.idle.remove(&broker);
            let connect = self.cluster.checkout(broker);
            let identity = self.identity.clone();
            let fetch = async move {
                let mut session = match idle {
                    Some(session) => session,
                    None => Session::new(connect.await?, identity),
                };
                let response = session.fetch(partitions, records_left).await?;
                Ok((session, response))
            };
            self.fetches
                .push(fetch.map(move |result| (broker, result)).boxed_local());
        }
    }

    /// A session that fails is dropped with its connection, which releases its records.
    async fn on_fetched(&mut self, (broker, result): Fetched, printer: &mut Printer) -> Result<(), CliError> {
        self.fetching.remove(&broker);
        let (mut session, response) = result.inspect_err(|_| self.needs_metadata = true)?;
        if session::has_expired(&response) {
            return Ok(());
        }
        if let Err(error) = session::check_acknowledgements(&response, &self.topics) {
            eprint(&format!("warning: {error}"));
        }
        for (topic, data) in session::partitions_of(&response, &self.topics) {
            self.needs_metadata |= session::is_leader_unknown(data, &topic.name)?;
            let records = acquired::decode(&topic.name, data)?;
            printer.prepare(&records).await?;
            let printed = printer.print(&records);
            session.acknowledge(
                (topic.id, data.partition_index),
                acquired::acknowledgements(data, &records, printed),
            );
        }
        self.idle.insert(broker, session);
        Ok(())
    }

    /// Sends the last acknowledgements. The records of the fetches in flight are released.
    async fn close(&mut self) -> Result<(), CliError> {
        let mut results = Vec::new();
        while let Some((broker, result)) = self.fetches.next().await {
            if let Ok((session, response)) = result {
                results.push(session::check_acknowledgements(&response, &self.topics));
                self.idle.insert(broker, session);
            }
        }
        for response in join_all(self.idle.values_mut().map(Session::close)).await {
            results
                .push(response.and_then(|response| session::check_acknowledgements(&response, &self.topics)));
        }
        results.into_iter().collect()
    }
}
