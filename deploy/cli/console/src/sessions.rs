//! The sessions of authenticated browsers. They are kept in memory, so a restart ends all sessions.

use std::collections::{HashMap, VecDeque};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use cli_client::Cluster;
use cli_client::client::Client;
use cli_client::connection_config::ConnectionConfig;
use cli_io::error::{CliError, ClientError};
use host::{Clock as _, OsClock};
use ids::Moment;
use metadata::config::{SaslClientSettings, SaslCredentials, SaslMechanism, Secret};
use metadata::principal::Principal;
use parking_lot::Mutex;
use sasl::SaslClient;

use super::command_line::CommandLine;
use super::monitor::state::merge_addresses;
use super::settings::random_token;

const SESSION_LIFETIME: Duration = Duration::from_secs(12 * 3600);
const SESSIONS_PER_USER_MAX: usize = 64;
/// A session ends within this time after its password stops working.
const VERIFY_INTERVAL: Duration = Duration::from_secs(30);
const PREVIEWS_MAX: usize = 8;

/// A user who has signed in.
#[derive(Debug)]
pub struct User {
    pub principal: Principal,
    /// The address from which the console connects, which is what ACLs with a host are compared to.
    pub host: IpAddr,
    pub conn_config: ConnectionConfig,
}

impl User {
    /// Authenticates at one of these brokers.
    ///
    /// # Errors
    /// The brokers reject the credentials, or do not respond.
    pub async fn sign_in(
        brokers: ConnectionConfig,
        mechanism: SaslMechanism,
        name: &str,
        password: Secret,
    ) -> Result<Self, CliError> {
        let credentials = SaslCredentials::Password {
            user: name.to_owned(),
            password,
        };
        let sasl = SaslClient::open(
            &SaslClientSettings {
                mechanism,
                credentials,
            },
            &net::fetcher(),
        );
        let conn_config = ConnectionConfig {
            sasl: Some(sasl),
            ..brokers
        };
        let mut cluster = Cluster::connect(&conn_config).await?;
        // A controller may accept a connection without checking the password, but it does not serve this request.
        cluster.metadata(&[]).await?;
        let addresses = merge_addresses(
            &conn_config.brokers,
            &Vec::from_iter(cluster.brokers().values().cloned()),
        );
        let local = cluster
            .any()
            .local_address()
            .map_err(|error| CliError::io("cannot sign in", &error))?;
        Ok(Self {
            principal: Principal::user(name),
            host: local.ip().to_canonical(),
            conn_config: conn_config.with_brokers(addresses),
        })
    }
}

/// The session of one browser.
#[derive(Debug)]
pub struct Session {
    pub id: String,
    pub csrf_token: String,
    /// `None` if the session was opened with the token.
    pub user: Option<User>,
    opened_at: Moment,
    /// When the password was last verified, and the version of the security settings at that time.
    verified: Mutex<(Moment, u64)>,
    /// The commands whose dry runs the user has seen, by a random ID.
    previews: Mutex<VecDeque<(String, CommandLine)>>,
}

impl Session {
    /// Remembers a command that the user may confirm, and returns its ID.
    pub fn add_preview(&self, command: CommandLine) -> String {
        let mut previews = self.previews.lock();
        let id = random_token();
        if previews.len() == PREVIEWS_MAX {
            previews.pop_front();
        }
        previews.push_back((id.clone(), command));
        id
    }

    /// Returns a command once, so that reloading a page cannot repeat a change.
    pub fn take_preview(&self, id: &str) -> Option<CommandLine> {
        let mut previews = self.previews.lock();
        let index = previews.iter().position(|(other, _)| other == id)?;
        previews.remove(index).map(|(_, command)| command)
    }

    fn principal(&self) -> Option<&Principal> {
        self.user.as_ref().map(|user| &user.principal)
    }
}

/// All sessions.
#[derive(Debug, Default)]
pub struct Sessions {
    /// The map's random hash keeps the time of a lookup from revealing an ID.
    by_id: Mutex<HashMap<String, Arc<Session>>>,
    clock: OsClock,
}

impl Sessions {
    /// Opens a session, and ends the user's oldest one if there are too many.
    pub fn open(&self, user: Option<User>, security_version: u64) -> Arc<Session> {
        let now = self.clock.now();
        let session = Arc::new(Session {
            id: random_token(),
            csrf_token: random_token(),
            user,
            opened_at: now,
            verified: Mutex::new((now, security_version)),
            previews: Mutex::default(),
        });
        let mut by_id = self.by_id.lock();
        by_id.retain(|_, open| now.since(open.opened_at) < SESSION_LIFETIME);
        let mut own: Vec<_> = by_id
            .values()
            .filter(|open| open.principal() == session.principal())
            .cloned()
            .collect();
        own.sort_by_key(|open| std::cmp::Reverse(open.opened_at));
        for oldest in own.iter().skip(SESSIONS_PER_USER_MAX - 1) {
            by_id.remove(&oldest.id);
        }
        by_id.insert(session.id.clone(), Arc::clone(&session));
        session
    }

    /// Returns a session that has not ended.
    pub fn get(&self, id: &str) -> Option<Arc<Session>> {
        let session = self.by_id.lock().get(id).cloned()?;
        (self.clock.now().since(session.opened_at) < SESSION_LIFETIME).then_some(session)
    }

    /// Ends a session.
    pub fn close(&self, id: &str) {
        self.by_id.lock().remove(id);
    }

    /// Returns true, once, if it is time to check the session's password again.
    pub fn take_verification(&self, session: &Session, security_version: u64) -> bool {
        let now = self.clock.now();
        let mut verified = session.verified.lock();
        let is_due = session.user.is_some()
            && (VERIFY_INTERVAL <= now.since(verified.0) || verified.1 != security_version);
        if is_due {
            *verified = (now, security_version);
        }
        is_due
    }

    /// Ends the session if a broker rejects its password. An outage ends no session, because that is when it is needed.
    pub async fn verify(&self, session: &Session) {
        if let Some(user) = &session.user
            && let Err(ClientError::AuthFailed { .. }) = Client::connect(&user.conn_config).await
        {
            self.close(&session.id);
        }
    }
}
