//! Connections to other brokers for the questions of transactions.
//!
//! A broker answers one request of a connection at a time, and these wait for replicas. So there are several to each broker, and
//! only when all are busy do questions queue, to go together in the next request. Verifications wait for markers, and so never
//! share a connection with them. Must not: know what a code means.

use std::collections::{HashMap, VecDeque};
use std::io;
use std::sync::Arc;
use std::time::Duration;

use host::Clock;
use ids::BrokerId;
use net::NodeSecurity;
use parking_lot::Mutex;
use tokio::sync::oneshot;
use tracing::debug;
use wire::ApiVersion;
use wire::messages::ApiVersionsRequest;

use super::questions::{Codes, Markers, Question, Verification};
use crate::replication::link::{Address, Link};

/// Connections to one broker for one kind of question.
const LINKS_MAX: usize = 8;
/// Questions in one request.
const QUESTIONS_MAX: usize = 256;
/// The version of ApiVersions that every broker has.
const ANY_BROKERS_VERSION: ApiVersion = ApiVersion(0);

/// Why another broker gives no answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NoAnswer {
    /// It cannot be reached, or is silent. It may have done what was asked.
    Unreachable,
    /// It is of a release that has no version of the request in common with this one.
    Unserved,
}

/// The other brokers.
pub struct Peers {
    pub(super) verifications: Lines<Verification>,
    pub(super) markers: Lines<Markers>,
}

impl Peers {
    /// Nobody is dialled yet.
    pub fn new(nodes: Option<NodeSecurity>, clock: Arc<dyn Clock>) -> Peers {
        let dialler = Arc::new(Dialler { nodes, clock });
        Peers {
            verifications: Lines::new(Arc::clone(&dialler)),
            markers: Lines::new(dialler),
        }
    }
}

struct Dialler {
    nodes: Option<NodeSecurity>,
    clock: Arc<dyn Clock>,
}

/// The ways to all brokers for one kind of question.
pub(super) struct Lines<Q> {
    dialler: Arc<Dialler>,
    by_broker: Mutex<HashMap<BrokerId, Arc<Mutex<Line<Q>>>>>,
}

type Asker = oneshot::Sender<Result<Codes, NoAnswer>>;

struct Line<Q> {
    address: Address,
    waiting: VecDeque<(Q, Asker)>,
    idle: Vec<Opened>,
    busy: usize,
}

/// A connection, and the version that both ends have.
struct Opened(Link, Option<ApiVersion>);

impl<Q: Question> Lines<Q> {
    fn new(dialler: Arc<Dialler>) -> Lines<Q> {
        Lines {
            dialler,
            by_broker: Mutex::default(),
        }
    }

    /// Asks a broker.
    pub(super) async fn ask(
        &self,
        address: Address,
        question: Q,
        patience: Duration,
    ) -> Result<Codes, NoAnswer> {
        let (asker, answered) = oneshot::channel();
        let line = Arc::clone(self.by_broker.lock().entry(address.broker).or_insert_with(|| {
            Arc::new(Mutex::new(Line {
                address: address.clone(),
                waiting: VecDeque::new(),
                idle: Vec::new(),
                busy: 0,
            }))
        }));
        {
            let mut held = line.lock();
            held.address = address;
            held.waiting.push_back((question, asker));
            if held.busy < LINKS_MAX {
                held.busy += 1;
                tokio::spawn(work(Arc::clone(&line), Arc::clone(&self.dialler), patience));
            }
        }
        match tokio::time::timeout(patience, answered).await {
            Ok(Ok(answer)) => answer,
            Ok(Err(_)) | Err(_) => Err(NoAnswer::Unreachable),
        }
    }
}

/// Asks what waits, over one connection, until nothing does.
async fn work<Q: Question>(line: Arc<Mutex<Line<Q>>>, dialler: Arc<Dialler>, patience: Duration) {
    loop {
        let (address, opened, questions, askers) = {
            let mut line = line.lock();
            // What was given up must not arrive after its next attempt.
            line.waiting.retain(|(_, asker)| !asker.is_closed());
            let count = line.waiting.len().min(QUESTIONS_MAX);
            if count == 0 {
                line.busy -= 1;
                return;
            }
            let (questions, askers): (Vec<Q>, Vec<Asker>) = line.waiting.drain(..count).unzip();
            (line.address.clone(), line.idle.pop(), questions, askers)
        };
        let opened = opened.filter(|opened| opened.0.is_good_for(&address, dialler.clock.now()));
        let answers = match exchange(&dialler, &address, opened, &questions, patience).await {
            Ok((opened, answers)) => {
                line.lock().idle.push(opened);
                answers
            }
            Err(error) => {
                debug!(broker = %address.broker, api = %Q::API, %error, "no answer from another broker");
                vec![Err(NoAnswer::Unreachable); questions.len()]
            }
        };
        for (asker, answer) in askers.into_iter().zip(answers) {
            // Whoever asked may have gone.
            let _ = asker.send(answer);
        }
    }
}

async fn exchange<Q: Question>(
    dialler: &Dialler,
    address: &Address,
    idle: Option<Opened>,
    questions: &[Q],
    patience: Duration,
) -> io::Result<(Opened, Vec<Result<Codes, NoAnswer>>)> {
    let mut opened = match idle.and_then(|mut opened| (!opened.0.has_ended()).then_some(opened)) {
        Some(opened) => opened,
        None => open::<Q>(dialler, address, patience).await?,
    };
    let answers = match opened.1 {
        Some(version) => {
            let response = opened.0.call(version, &Q::request(questions), patience).await?;
            Q::answers(questions, response).into_iter().map(Ok).collect()
        }
        None => vec![Err(NoAnswer::Unserved); questions.len()],
    };
    Ok((opened, answers))
}

/// Dials, and asks what is served there: during an upgrade it may be less than here (BC-135).
async fn open<Q: Question>(dialler: &Dialler, address: &Address, patience: Duration) -> io::Result<Opened> {
    let mut link = Link::open(address.clone(), dialler.nodes.as_ref(), &*dialler.clock).await?;
    let served = link
        .call(ANY_BROKERS_VERSION, &ApiVersionsRequest::default(), patience)
        .await?;
    // A broker that cannot serve just now names nothing but ApiVersions.
    if served.api_keys.len() <= 1 {
        return Err(io::Error::other("it does not serve"));
    }
    let theirs = served.api_keys.iter().find(|api| api.api_key == Q::API.code());
    let version = theirs.and_then(|theirs| {
        let newest = theirs.max_version.min(*Q::VERSIONS.end());
        (theirs.min_version.max(*Q::VERSIONS.start()) <= newest).then_some(ApiVersion(newest))
    });
    Ok(Opened(link, version))
}
