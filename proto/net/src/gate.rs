//! Where only nodes come in: by TLS or a login they show who they are, and who is none is turned away before a call of his is read.
//!
//! In plain text everybody who reaches the listener comes in.

use std::fmt;
use std::io;
use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};

use metadata::principal::Principal;
use sasl::SaslServer;
use tls::{Peer, Tls};
use tokio::io::AsyncWriteExt as _;
use tokio::net::TcpStream;

use crate::called::{Called, Caller};
use crate::lobby::{HANDSHAKE, Lobby, Refused, first_byte};
use crate::login::{Entered, NotLoggedIn, let_in};
use crate::nodes::Nodes;
use crate::stream::{Stream, part};

/// Tells whoever speaks TLS that he is not understood: a fatal alert, `protocol_version`. Without it he would try again for ever.
const NO_TLS_HERE: [u8; 7] = [0x15, 3, 3, 0, 2, 2, 70];

/// Why somebody does not come in. The display says what to do where something can be done.
#[derive(Debug)]
pub enum TurnedAway {
    /// He said nothing, as probes do.
    Left,
    /// He speaks plain text, and TLS is spoken here.
    PlainText,
    /// He speaks TLS, and plain text is spoken here.
    Tls,
    /// He showed who he is, and is no node.
    Stranger(String),
    /// He did not log in, or not as somebody who may.
    NotLoggedIn(NotLoggedIn),
    /// He did not show who he is, or does not trust this node.
    Failed(io::Error),
}

impl TurnedAway {
    /// The reason in a word, for whoever counts.
    pub fn kind(&self) -> &'static str {
        match self {
            TurnedAway::Left => "silent",
            TurnedAway::PlainText => "plain_text",
            TurnedAway::Tls => "tls",
            TurnedAway::Stranger(_) => "no_node",
            TurnedAway::NotLoggedIn(why) => why.kind(),
            TurnedAway::Failed(_) => "handshake",
        }
    }
}

impl fmt::Display for TurnedAway {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            TurnedAway::Left => f.write_str("it said nothing"),
            TurnedAway::PlainText => f.write_str(
                "it speaks plain text, and this listener TLS; set listener.security.protocol.map and ssl.* there as here",
            ),
            TurnedAway::Tls => f.write_str(
                "it speaks TLS, and this listener plain text; set listener.security.protocol.map to the same at both ends",
            ),
            TurnedAway::Stranger(why) => f.write_str(why),
            TurnedAway::NotLoggedIn(why) => why.fmt(f),
            TurnedAway::Failed(error) => f.write_str(&tls::describe_error(error)),
        }
    }
}

/// The way into one listener for nodes.
#[derive(Debug)]
pub struct Gate {
    nodes: Option<Nodes>,
    lobby: Lobby,
}

impl Gate {
    /// Where nodes come in, protected as `nodes` say.
    pub fn new(nodes: Option<Nodes>) -> Gate {
        Gate {
            nodes,
            lobby: Lobby::default(),
        }
    }

    /// Lets somebody in who has connected from `address`.
    ///
    /// # Errors
    /// [`TurnedAway`].
    pub async fn admit(&self, stream: TcpStream, address: SocketAddr) -> Result<Called, TurnedAway> {
        let Some(nodes) = &self.nodes else {
            let stream = Stream::Plain(self.hear(stream).await?);
            return Ok(Called::new(stream, Caller { address, peer: None }, None));
        };
        let (mut stream, mut peer) = match nodes.tls() {
            Some(tls) => self.greet_by_tls(stream, nodes, tls).await?,
            None => (Stream::Plain(self.hear(stream).await?), Peer::anonymous()),
        };
        let mut lasts = None;
        if let Some(server) = nodes.server() {
            let entered;
            (stream, entered) = self.log_in(stream, nodes, server).await?;
            lasts = entered.lasts;
            // What a certificate says counts no more.
            peer = Peer {
                principal: entered.principal,
                node: None,
            };
        }
        let caller = Caller {
            address,
            peer: Some(peer),
        };
        Ok(Called::new(stream, caller, lasts))
    }

    /// Has somebody show by TLS who he is, or at least that he may be spoken to.
    async fn greet_by_tls(
        &self,
        stream: TcpStream,
        nodes: &Nodes,
        tls: &Arc<Tls>,
    ) -> Result<(Stream, Peer), TurnedAway> {
        let refusal = Arc::new(OnceLock::new());
        let accept = |stream| nodes.accept(stream, tls, refusal.clone());
        match self.lobby.greet_by(stream, accept).await {
            Ok(greeted) => Ok(greeted),
            Err(Refused::PlainText(_)) => Err(TurnedAway::PlainText),
            Err(Refused::Failed(error)) => Err(match refusal.get() {
                Some(why) => TurnedAway::Stranger(String::clone(why)),
                None => failed(error),
            }),
        }
    }

    async fn log_in(
        &self,
        mut stream: Stream,
        nodes: &Nodes,
        server: &Arc<SaslServer>,
    ) -> Result<(Stream, Entered), TurnedAway> {
        let judge = |who: &Principal| nodes.expect(who);
        let tried = self.lobby.wait(let_in(&mut stream, server, judge)).await;
        match tried.map_err(TurnedAway::Failed)? {
            Ok(entered) => Ok((stream, entered)),
            Err(NotLoggedIn::Failed(error)) => Err(failed(error)),
            Err(why) => {
                part(stream).await;
                Err(TurnedAway::NotLoggedIn(why))
            }
        }
    }

    /// Waits for the first byte of somebody who must speak plain text, and leaves it in the connection.
    async fn hear(&self, stream: TcpStream) -> Result<TcpStream, TurnedAway> {
        let first = self.lobby.wait(first_byte(&stream)).await;
        match first.flatten() {
            Ok(None) | Err(_) => Err(TurnedAway::Left),
            Ok(Some(HANDSHAKE)) => {
                answer_tls(stream).await;
                Err(TurnedAway::Tls)
            }
            Ok(Some(_)) => Ok(stream),
        }
    }
}

/// Tells whoever speaks TLS where plain text is spoken, and closes the connection.
pub async fn answer_tls(mut stream: TcpStream) {
    // He may have gone.
    let _ = stream.write_all(&NO_TLS_HERE).await;
    part(stream).await;
}

/// Whoever is gone is no cause for alarm: probes and other nodes look whether somebody listens.
fn failed(error: io::Error) -> TurnedAway {
    match error.kind() {
        io::ErrorKind::UnexpectedEof | io::ErrorKind::ConnectionReset => TurnedAway::Left,
        _ => TurnedAway::Failed(error),
    }
}
