//! The connections of those who call a controller: brokers and other controllers.
//!
//! All of them speak as soon as they are connected. Whoever connects and says nothing must not keep them out. Must not: decide who
//! is a node; [`net::NodeAuthenticator`] does.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use host::FdHeadroom;
use net::{InboundConnection, Listener, NodeAuthError, NodeAuthenticator, NodeSecurity};
use observe::Acceptor;
use tokio::net::TcpStream;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio_stream::wrappers::ReceiverStream;

/// Connections that wait to be served.
const WAITING_MAX: usize = 16;
/// How long one may take to say who it is when descriptors run short.
const SILENCE_MAX: Duration = Duration::from_secs(1);

/// A listener, and who may come in there.
pub struct Entrance {
    /// Where they come from.
    pub listener: Listener,
    /// Its name in the configuration.
    pub name: String,
    /// How nodes show who they are; `Exhausted` is in plain text.
    pub nodes: Option<NodeSecurity>,
    /// Where those are counted who may not.
    pub turned_away: Arc<observe::RejectedConnections>,
}

/// Those who connect until this node stops. Nothing listens from that moment on: brokers that stop as well see by it that
/// nobody is left to let them go.
pub fn callers(
    entrance: Entrance,
    mut stop: watch::Receiver<bool>,
) -> ReceiverStream<io::Result<InboundConnection>> {
    let (callers, accepted) = mpsc::channel(WAITING_MAX);
    let Entrance {
        listener,
        name,
        nodes,
        turned_away,
    } = entrance;
    let greeter = Arc::new(Greeter {
        gate: NodeAuthenticator::new(nodes),
        name,
        turned_away,
        callers,
    });
    tokio::spawn(async move {
        let mut door = Acceptor::new("controller", listener);
        // Whoever has not said who he is when this ends is not waited for.
        let mut greetings = JoinSet::new();
        loop {
            let (stream, address, room) = tokio::select! {
                next = door.accept() => next,
                _ = stop.wait_for(|stop| *stop) => return,
                () = greeter.callers.closed() => return,
            };
            while greetings.try_join_next().is_some() {}
            let greeting = greeter.clone().greet(stream, address);
            match room {
                FdHeadroom::Available => {
                    greetings.spawn(greeting);
                }
                FdHeadroom::Reserved => {
                    door.warn_out_of_fds();
                    greetings.spawn(async move {
                        // Out of time: the connection is closed.
                        let _ = tokio::time::timeout(SILENCE_MAX, greeting).await;
                    });
                }
                FdHeadroom::Exhausted => door.warn_out_of_fds(),
            }
        }
    });
    ReceiverStream::new(accepted)
}

/// Lets callers in.
struct Greeter {
    gate: NodeAuthenticator,
    name: String,
    turned_away: Arc<observe::RejectedConnections>,
    callers: mpsc::Sender<io::Result<InboundConnection>>,
}

impl Greeter {
    async fn greet(self: Arc<Self>, stream: TcpStream, address: SocketAddr) {
        match self.gate.authenticate(stream, address).await {
            // The server lives until this node stops.
            Ok(called) => drop(self.callers.send(Ok(called)).await),
            Err(NodeAuthError::Disconnected) => tracing::debug!(%address, "a caller said nothing"),
            Err(why) => self
                .turned_away
                .record(&self.name, address.ip(), why.kind(), &why),
        }
    }
}
