//! Options that several commands have.

use std::path::{Path, PathBuf};

use clap::{Args, ValueEnum};
use ids::properties::render_property;
use metadata::config::{ClientSettings, is_env_var_set};
use sasl::SaslClient;
use tls::Tls;

use crate::address::Address;
use crate::cluster::access::Access;
use crate::cluster::quorum::Quorum;
use crate::outcome::Failure;
use crate::typed::{List, all};

/// Where brokers are unless somebody says it.
const USUAL: (&str, u16) = ("127.0.0.1", 9092);

/// How variables begin that say what a line of `--command-config` would.
const VARIABLES: &str = "MILLRACE_CLIENT_";

/// Where the cluster is, and how it is spoken to.
#[derive(Debug, Args)]
pub struct Bootstrap {
    /// Brokers to ask, HOST:PORT, separated by commas; the first that answers is taken. bootstrap.servers of --command-config
    /// comes before the default [default: 127.0.0.1:9092]
    #[arg(
        long,
        value_name = "HOST:PORT",
        alias = "bootstrap-server",
        env = "MILLRACE_BOOTSTRAP"
    )]
    pub bootstrap: Vec<List<Address>>,
    /// A client.properties as Kafka's own tools take it, for brokers that speak TLS or want a login: security.protocol, ssl.*,
    /// sasl.*. A variable such as MILLRACE_CLIENT_SASL_JAAS_CONFIG is stronger than its line
    #[arg(long, value_name = "FILE", env = "MILLRACE_COMMAND_CONFIG")]
    pub command_config: Option<PathBuf>,
}

impl Bootstrap {
    /// How the cluster is reached.
    ///
    /// # Errors
    /// Everything that is wrong with the file, or with those that it names.
    pub fn access(&self) -> Result<Access, Failure> {
        let mut access = configured(self.command_config.as_deref(), &host::env_vars())?;
        if !self.bootstrap.is_empty() {
            access.brokers = all(&self.bootstrap);
        }
        if access.brokers.is_empty() {
            let (host, port) = (USUAL.0.to_owned(), USUAL.1);
            access.brokers.push(Address { host, port });
        }
        Ok(access)
    }
}

/// Where the cluster is, for what only its controllers can tell.
#[derive(Debug, Args)]
pub struct AtControllers {
    /// Its brokers, and how it is spoken to.
    #[command(flatten)]
    pub bootstrap: Bootstrap,
    /// Controllers to ask, HOST:PORT, separated by commas; left out, a broker is asked where they are.
    #[arg(long, value_name = "HOST:PORT", env = "MILLRACE_CONTROLLERS")]
    controllers: Vec<List<Address>>,
}

impl AtControllers {
    /// Finds them.
    ///
    /// # Errors
    /// When none answers.
    pub async fn quorum(&self) -> Result<Quorum, Failure> {
        self.quorum_by(&self.bootstrap.access()?).await
    }

    /// The same where the way to the brokers was found otherwise.
    ///
    /// # Errors
    /// When none answers.
    pub async fn quorum_by(&self, access: &Access) -> Result<Quorum, Failure> {
        Quorum::find(access, all(&self.controllers)).await
    }
}

/// `orders-3`, or `orders:3`: no name of a topic has a colon.
///
/// # Errors
/// A sentence, where it is neither.
pub fn partition_name(text: &str) -> Result<(String, i32), String> {
    let split = text
        .trim()
        .rsplit_once(['-', ':'])
        .filter(|(topic, _)| !topic.is_empty());
    let named = split.and_then(|(topic, index)| Some((topic.to_owned(), index.parse().ok()?)));
    named.ok_or_else(|| format!("{text:?} is not a partition as orders-3 is"))
}

/// By a file alone, or in plain text where there is none.
///
/// # Errors
/// Everything that is wrong with the file, or with those that it names.
pub fn by_file(path: Option<&Path>) -> Result<Access, Failure> {
    configured(path, &[])
}

/// By a file and variables of the environment, which suit secrets that come from elsewhere.
///
/// # Errors
/// As [`by_file`].
pub fn configured(path: Option<&Path>, environment: &[(String, String)]) -> Result<Access, Failure> {
    let mut text = String::new();
    let mut told_by = Vec::new();
    if let Some(path) = path {
        told_by.push(path.display().to_string());
        text = host::read_config_file(path)
            .map_err(|error| Failure::Usage(vec![format!("{}: {error}", path.display())]))?;
    }
    for (name, value) in environment {
        if let Some(key) = name
            .strip_prefix(VARIABLES)
            .filter(|_| is_env_var_set(name, value))
        {
            let key = key.to_ascii_lowercase().replace('_', ".");
            text = format!("{text}\n\n{}", render_property(&key, value));
            told_by.push(name.clone());
        }
    }
    let told_by = told_by.join(", ");
    let wrong = |lines: Vec<String>| {
        let named = lines.iter().map(|line| format!("{told_by}: {line}"));
        Failure::Usage(named.collect())
    };
    let settings = ClientSettings::parse(&text);
    let settings = settings.map_err(|errors| wrong(errors.iter().map(ToString::to_string).collect()))?;
    let tls = settings.tls.as_ref().map(Tls::open).transpose();
    let brokers = settings.bootstrap.into_iter();
    Ok(Access {
        brokers: brokers.map(|(host, port)| Address { host, port }).collect(),
        tls: tls.map_err(|error| wrong(vec![error.to_string()]))?,
        login: settings
            .sasl
            .map(|login| SaslClient::open(&login, &net::fetcher())),
    })
}

/// Who must have a record before it counts as written.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Acks {
    /// Every in-sync replica.
    #[value(alias = "-1")]
    All,
    /// The leader.
    #[value(name = "1")]
    Leader,
    /// Nobody: what gets lost is not noticed.
    #[value(name = "0")]
    None,
}

impl Acks {
    /// The number on the wire.
    pub const fn number(self) -> i16 {
        match self {
            Self::All => -1,
            Self::Leader => 1,
            Self::None => 0,
        }
    }
}

/// `KEY=VALUE`, as it is written on the command line.
///
/// # Errors
/// A sentence, where there is no equals sign.
pub fn pair(text: &str) -> Result<(String, String), String> {
    let (key, value) = text
        .split_once('=')
        .ok_or_else(|| format!("{text:?} is not KEY=VALUE"))?;
    Ok((key.trim().to_owned(), value.to_owned()))
}
