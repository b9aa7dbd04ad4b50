//! One connection to a broker, one question at a time, in the newest version that both ends speak.

use std::collections::BTreeMap;
use std::io::{Error, ErrorKind};
use std::time::Duration;

use bytes::Bytes;
use host::{Clock as _, OsClock};
use ids::Moment;
use net::Stream;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::task::JoinSet;
use tokio::time::timeout;
use wire::messages::ApiVersionsRequest;
use wire::{ApiKey, ApiVersion, CorrelationId, Part, Request, frame};

use super::access::Access;
use super::login::{self, Step};
use crate::address::Address;
use crate::outcome::{ClientError, who_else};
use crate::terminal::waiting::Waiting;

/// How long a broker may take to accept a connection and to say what it serves.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// How long the first broker of a list is waited for alone. A stopped process still accepts connections, so that
/// only an answer tells that it lives; the next one is asked beside it.
const HEAD_START: Duration = Duration::from_millis(250);

/// How long a broker may take to answer. Longer than any wait that a request of ours asks for.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(40);

/// The largest answer that is read: the metadata of some hundred thousand partitions.
const ANSWER_BYTES_MAX: usize = 256 << 20;

/// After which share of the time that a login lasts the next one comes, as Kafka's clients do it.
const LOGIN_SHARE: f64 = 0.85;

/// Every broker since Kafka 2.4 answers this version.
const API_VERSIONS: ApiVersion = ApiVersion(3);

/// Why a connection is of no use.
enum NotIn {
    /// Nobody answers, or not as a broker does.
    Silent(String),
    /// Whoever this command logs in as is not let in.
    Refused(String),
}

impl From<String> for NotIn {
    fn from(reason: String) -> Self {
        Self::Silent(reason)
    }
}

impl From<NotIn> for String {
    fn from((NotIn::Silent(reason) | NotIn::Refused(reason)): NotIn) -> Self {
        reason
    }
}

/// A connection to one broker.
#[derive(Debug)]
pub struct Client {
    stream: Stream,
    address: Address,
    /// How it was reached, so that it can be again.
    access: Access,
    served: BTreeMap<i16, (i16, i16)>,
    asked: i32,
    patience: Duration,
    /// A question went out whose answer was not read, since it came too late or nobody waited for it any more. What
    /// comes next on this connection answers something else.
    in_doubt: bool,
    /// When to log in again, where a login does not last for ever.
    login_due: Option<(OsClock, Moment)>,
}

impl Client {
    /// Connects to the first of these that answers. Each gets a head start before the next is asked beside it.
    ///
    /// # Errors
    /// [`ClientError::Unreachable`] with a reason for each; [`ClientError::NotLetIn`] by the first that refuses the login.
    pub async fn connect(access: &Access) -> Result<Self, ClientError> {
        let mut left = access.brokers.iter();
        let mut asked = JoinSet::new();
        let mut reasons = Vec::new();
        let begin = |asked: &mut JoinSet<_>, left: &mut std::slice::Iter<'_, Address>| {
            if let Some(address) = left.next().cloned() {
                let access = access.clone();
                asked.spawn(async move {
                    let connected = Self::connect_to(&address, &access).await;
                    connected.map_err(|why| (address, why))
                });
            }
        };
        begin(&mut asked, &mut left);
        loop {
            match timeout(HEAD_START, asked.join_next()).await {
                Ok(Some(Ok(Ok(client)))) => return Ok(client),
                Ok(Some(Ok(Err((address, NotIn::Silent(reason)))))) => {
                    reasons.push(format!("{address}: {reason}"));
                }
                // The others would refuse it as well.
                Ok(Some(Ok(Err((address, NotIn::Refused(reason)))))) => {
                    return Err(ClientError::NotLetIn { address, reason });
                }
                Ok(Some(Err(ended))) => reasons.push(ended.to_string()),
                Ok(None) => return Err(ClientError::Unreachable(reasons)),
                Err(_) => {}
            }
            begin(&mut asked, &mut left);
        }
    }

    async fn connect_to(address: &Address, access: &Access) -> Result<Self, NotIn> {
        match timeout(CONNECT_TIMEOUT, Self::introduce(address, access)).await {
            Ok(connected) => connected,
            Err(_) => Err(format!("no answer within {} s", CONNECT_TIMEOUT.as_secs()).into()),
        }
    }

    async fn introduce(address: &Address, access: &Access) -> Result<Self, NotIn> {
        let mut client = Self {
            stream: access.dial(address, CONNECT_TIMEOUT).await?,
            address: address.clone(),
            access: access.clone(),
            served: BTreeMap::new(),
            asked: 0,
            patience: ANSWER_TIMEOUT,
            in_doubt: false,
            login_due: None,
        };
        let hello = ApiVersionsRequest {
            client_software_name: "millrace".to_owned(),
            client_software_version: env!("CARGO_PKG_VERSION").to_owned(),
            ..Default::default()
        };
        let answer = client.exchange(API_VERSIONS, &hello).await?;
        if answer.error_code.is_error() {
            return Err(format!("it refused ApiVersions: {}", answer.error_code).into());
        }
        let range = |api: &wire::messages::api_versions::ApiVersionRange| {
            (api.api_key, (api.min_version, api.max_version))
        };
        client.served = answer.api_keys.iter().map(range).collect();
        client.log_in().await?;
        Ok(client)
    }

    /// Logs in, where that is wanted; also once more on an open connection.
    async fn log_in(&mut self) -> Result<(), NotIn> {
        let Some(own) = self.access.login.clone() else {
            return Ok(());
        };
        let answer = self.exchange(login::HANDSHAKE, &login::handshake(&own)).await?;
        let mut going_on = login::begin(&own, &answer).await.map_err(NotIn::Refused)?;
        let lasts = loop {
            let answer = self.exchange(login::AUTHENTICATE, &going_on.next).await?;
            match going_on.answered(&answer).map_err(NotIn::Refused)? {
                Step::GoOn(next) => going_on = next,
                Step::Done(lasts) => break lasts,
            }
        };
        let due = |lasts: Duration| {
            let clock = OsClock::new();
            let due = clock.now().after(lasts.mul_f64(LOGIN_SHARE));
            (clock, due)
        };
        self.login_due = lasts.map(due);
        Ok(())
    }

    /// Makes the connection fit for a question: no answer is owed on it, and the login goes on to hold.
    async fn get_ready(&mut self) -> Result<(), NotIn> {
        if self.in_doubt {
            let patience = self.patience;
            *self = Self::connect_to(&self.address.clone(), &self.access.clone()).await?;
            self.patience = patience;
        }
        let is_due = |(clock, due): &(OsClock, Moment)| *due <= clock.now();
        match self.login_due.as_ref().is_some_and(is_due) {
            true => self.log_in().await,
            false => Ok(()),
        }
    }

    /// Waits until an answer begins that nobody waited for any more, so that the next question cannot overtake that one.
    pub async fn let_answer(&mut self) {
        if self.in_doubt {
            let _ = timeout(self.patience, self.stream.read_u8()).await;
        }
    }

    /// Who is at the other end.
    pub const fn address(&self) -> &Address {
        &self.address
    }

    /// How it was reached.
    pub const fn access(&self) -> &Access {
        &self.access
    }

    /// Lets every answer from now on take this long, and no longer.
    pub const fn wait_at_most(&mut self, patience: Duration) {
        self.patience = patience;
    }

    /// The newest version of an API that both ends speak, no newer than `newest`.
    pub fn version(&self, api: ApiKey, newest: i16) -> Option<ApiVersion> {
        let (least, most) = *self.served.get(&api.code())?;
        let ours = api.versions();
        let version = most.min(newest).min(ours.end().0);
        (least.max(ours.start().0) <= version).then_some(ApiVersion(version))
    }

    /// Asks, in the newest version up to `newest`; the answer comes with the version that was spoken. A connection on
    /// which an answer is still owed is made anew first.
    ///
    /// # Errors
    /// When the broker does not serve the API, or does not answer.
    pub async fn ask<R: Request>(
        &mut self,
        newest: i16,
        question: &R,
    ) -> Result<(ApiVersion, R::Response), ClientError> {
        let version = self.spoken::<R>(newest)?;
        let address = self.address.clone();
        let why = || format!("{address} has not answered {} yet{}", R::KEY, who_else(R::KEY));
        let turn = async {
            self.get_ready().await?;
            self.exchange(version, question).await
        };
        let answer = Waiting::begin().during(why, turn).await;
        answer
            .map(|answer| (version, answer))
            .map_err(|reason| self.no_answer(version, question, reason))
    }

    /// Sends what is never answered: a Produce with acks=0.
    ///
    /// # Errors
    /// When the broker does not serve the API, or the connection breaks.
    pub async fn tell<R: Request>(&mut self, newest: i16, message: &R) -> Result<(), ClientError> {
        let version = self.spoken::<R>(newest)?;
        let sent = match self.get_ready().await {
            Ok(()) => self.send(version, message).await.map(drop),
            Err(why) => Err(why.into()),
        };
        sent.map_err(|reason| self.no_answer(version, message, reason))
    }

    fn spoken<R: Request>(&self, newest: i16) -> Result<ApiVersion, ClientError> {
        self.version(R::KEY, newest)
            .ok_or_else(|| ClientError::NotServed {
                address: self.address.clone(),
                api: R::KEY,
            })
    }

    fn no_answer<R: Request>(&self, version: ApiVersion, question: &R, reason: String) -> ClientError {
        // Asking again would not help.
        if let Err(error) = frame::request(version, CorrelationId(0), None, question) {
            return ClientError::Unsendable(error.to_string());
        }
        ClientError::NoAnswer {
            address: self.address.clone(),
            api: R::KEY,
            reason,
        }
    }

    async fn exchange<R: Request>(
        &mut self,
        version: ApiVersion,
        question: &R,
    ) -> Result<R::Response, String> {
        self.in_doubt = true;
        let patience = self.patience;
        let turn = async {
            let asked = self.send(version, question).await?;
            let received = read_frame(&mut self.stream).await;
            Ok::<_, String>((asked, received.map_err(|error| self.lost(&error))?))
        };
        let (asked, received) = match timeout(patience, turn).await {
            Ok(received) => received?,
            Err(_) => return Err(format!("silent for {} s", patience.as_secs_f32())),
        };
        let (answered, body) =
            frame::parse_response::<R>(version, received).map_err(|error| error.to_string())?;
        if answered != asked {
            return Err(format!("the answer is to question {answered}, not {asked}"));
        }
        self.in_doubt = false;
        Ok(body)
    }

    /// Why no answer came. Only what speaks another protocol takes the first question for a mistake.
    fn lost(&self, error: &Error) -> String {
        let is_closed = matches!(
            error.kind(),
            ErrorKind::ConnectionReset | ErrorKind::ConnectionAborted | ErrorKind::UnexpectedEof
        );
        let why = self.access.lost(error);
        match self.asked {
            1 if is_closed => format!(
                "{why}; it closed the connection at the first question: perhaps this is the address of a controller, and \
                 not of a broker"
            ),
            // Until somebody has logged in he is told what is served, and nothing else.
            2 if is_closed && self.access.login.is_none() => format!(
                "{why}; perhaps its listener wants a login: name a file with security.protocol=SASL_SSL, sasl.mechanism and \
                 sasl.jaas.config by --command-config"
            ),
            _ => why,
        }
    }

    async fn send<R: Request>(&mut self, version: ApiVersion, body: &R) -> Result<CorrelationId, String> {
        self.asked += 1;
        let asked = CorrelationId(self.asked);
        let sent =
            frame::request(version, asked, Some("millrace"), body).map_err(|error| error.to_string())?;
        for part in sent.into_parts() {
            if let Part::Bytes(bytes) = part {
                let written = self.stream.write_all(&bytes).await;
                written.map_err(|error| self.access.lost(&error))?;
            }
        }
        let flushed = self.stream.flush().await;
        flushed.map_err(|error| self.access.lost(&error))?;
        Ok(asked)
    }
}

/// A frame without its prefix. The buffer grows with what comes, not with what the prefix claims.
async fn read_frame(stream: &mut Stream) -> std::io::Result<Bytes> {
    let mut prefix = [0; frame::PREFIX];
    stream.read_exact(&mut prefix).await?;
    if let Some(other) = other_protocol(prefix) {
        return Err(Error::other(other));
    }
    let size = frame::length(prefix, ANSWER_BYTES_MAX).map_err(Error::other)?;
    let mut body = Vec::new();
    let read = stream.take(size as u64).read_to_end(&mut body).await?;
    if read < size {
        return Err(ErrorKind::UnexpectedEof.into());
    }
    Ok(body.into())
}

/// What speaks there instead of Kafka's protocol, by its first bytes. As lengths they would be beyond every limit.
fn other_protocol(prefix: [u8; frame::PREFIX]) -> Option<&'static str> {
    match prefix {
        [b'H', b'T', b'T', b'P'] => {
            Some("it speaks HTTP, not Kafka's protocol; is it the port of the metrics?")
        }
        // An alert: TLS is expected, and this was none.
        [0x15, 0x03, ..] => Some(
            "it speaks TLS: name a file with security.protocol=SSL, or SASL_SSL, by --command-config, or a listener in plain text",
        ),
        _ => None,
    }
}
