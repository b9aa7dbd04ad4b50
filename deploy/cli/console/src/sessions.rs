//! The sessions of authenticated browsers. They are kept in memory, so a restart ends all sessions.

use std::collections::{BTreeMap, HashMap, VecDeque};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use cli_admin::group::reset::OffsetReset;
use cli_admin::report::Losses;
use cli_client::Cluster;
use cli_client::client::Client;
use cli_client::connection_config::ConnectionConfig;
use cli_client::timeout::timeout;
use cli_io::error::{CliError, ClientError};
use cli_records::produce::single::EncodedRecord;
use cli_records::replay::PartitionProgress;
use config::{SaslClientSettings, SaslCredentials, SaslMechanism, Secret};
use host::{Clock as _, OsClock};
use ids::Moment;
use jiff::tz::TimeZone;
use metadata::principal::Principal;
use parking_lot::Mutex;
use sasl::SaslClient;

use super::command_line::CommandLine;
use super::monitor::state::merge_addresses;
use super::settings::random_token;
use super::ui::page::Page;

const SESSION_LIFETIME: Duration = Duration::from_secs(12 * 3600);
const SESSIONS_PER_USER_MAX: usize = 64;
/// A session ends within this time after its password stops working.
const VERIFY_INTERVAL: Duration = Duration::from_secs(30);
const VERIFY_TIMEOUT: Duration = Duration::from_secs(5);
/// A user waits for a busy broker rather than repeat a form. The monitor gives up sooner, because it tries again by itself.
pub const PAGE_CONNECT_TIMEOUT: Duration = Duration::from_secs(14);
const RECENT_MAX: usize = 8;
/// An older dry run says too little about what its command would do now.
const RECENT_LIFETIME: Duration = Duration::from_mins(30);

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
            connect_timeout: PAGE_CONNECT_TIMEOUT,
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
    verified: tokio::sync::Mutex<(Moment, u64)>,
    /// The commands whose dry runs the user has seen.
    pub previews: RecentItems<Preview>,
    /// The responses to posted forms.
    pub results: RecentItems<Page>,
    /// The zone of the records' times.
    pub time_zone: Mutex<TimeZone>,
}

/// A command whose dry run the user has seen.
#[derive(Clone, Debug, Default)]
pub struct Preview {
    pub line: CommandLine,
    /// The ID of each topic that the form or its dry run names.
    pub topics: BTreeMap<String, String>,
    pub plan: Plan,
    /// If present, the confirmation repeats the dry run, and fails if these have grown.
    pub losses: Option<Losses>,
}

/// What a dry run has resolved, and its confirmation keeps to.
#[derive(Clone, Debug, Default)]
pub enum Plan {
    /// The command means the same at any time.
    #[default]
    Command,
    /// The bytes that a schema has given the record.
    Record(EncodedRecord),
    /// The new log start offset of each partition.
    LogStarts(BTreeMap<i32, i64>),
    Resets(Vec<OffsetReset>),
    DeadLetters(Vec<PartitionProgress>),
}

/// The last few items of a session, by a random ID.
#[derive(Debug, Default)]
pub struct RecentItems<T> {
    items: Mutex<VecDeque<(String, Moment, T)>>,
    clock: OsClock,
}

impl<T: Clone> RecentItems<T> {
    /// Adds an item, and returns its ID.
    pub fn add(&self, item: T) -> String {
        let mut items = self.items.lock();
        let id = random_token();
        if items.len() == RECENT_MAX {
            items.pop_front();
        }
        items.push_back((id.clone(), self.clock.now(), item));
        id
    }

    /// Returns an item that has not expired.
    pub fn get(&self, id: &str) -> Option<T> {
        let mut items = self.items.lock();
        items.retain(|(_, added_at, _)| self.clock.now().since(*added_at) < RECENT_LIFETIME);
        items
            .iter()
            .find(|(other, ..)| other == id)
            .map(|(.., item)| item.clone())
    }

    /// Returns an item once.
    pub fn take(&self, id: &str) -> Option<T> {
        let item = self.get(id);
        self.items.lock().retain(|(other, ..)| other != id);
        item
    }
}

impl Session {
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
            verified: tokio::sync::Mutex::new((now, security_version)),
            previews: RecentItems::default(),
            results: RecentItems::default(),
            time_zone: Mutex::new(TimeZone::UTC),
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

    fn get(&self, id: &str) -> Option<Arc<Session>> {
        let session = self.by_id.lock().get(id).cloned()?;
        (self.clock.now().since(session.opened_at) < SESSION_LIFETIME).then_some(session)
    }

    /// Ends a session.
    pub fn close(&self, id: &str) {
        self.by_id.lock().remove(id);
    }

    /// Returns a session that has not ended, after checking its password again if that is due. An outage ends no
    /// session, because that is when it is needed.
    pub async fn get_verified(&self, id: &str, security_version: u64) -> Option<Arc<Session>> {
        let session = self.get(id)?;
        // The session's other requests wait here for the result.
        let mut verified = session.verified.lock().await;
        let now = self.clock.now();
        let is_due = now.since(verified.0) >= VERIFY_INTERVAL || verified.1 < security_version;
        if is_due && let Some(user) = &session.user {
            let connected = timeout(VERIFY_TIMEOUT, Client::connect(&user.conn_config)).await;
            if let Ok(Err(ClientError::AuthFailed { .. })) = connected {
                self.close(id);
            }
            *verified = (now, security_version);
        }
        self.get(id)
    }
}
