//! The command lines of `certificates`.

use std::path::PathBuf;
use std::str::FromStr;
use std::time::Duration;

use clap::{Args, Subcommand, ValueEnum};
use cli_io::duration::parse_validity;

use super::pattern::{self, NodeSpec};
use super::subject::Subject;

/// Certificate subcommands.
#[derive(Debug, Subcommand)]
pub enum CertificatesCommand {
    /// Create keys and certificates for nodes and clients, and the CA if there is none yet. Run it again to add more.
    Create(CreateCertificatesArgs),
    /// List certificates by expiry date, soonest first.
    List(ListCertificatesArgs),
    /// Issue new keys and certificates with the same names for those that expire soon.
    Renew(RenewArgs),
    /// Rotate the CA in three steps, without downtime. Without a step, show which step is next.
    Exchange(ExchangeArgs),
}

/// Options of `create`.
#[derive(Debug, Args)]
pub struct CreateCertificatesArgs {
    /// Directory for the certificates, with one folder per node or client.
    #[arg(value_name = "DIR")]
    pub dir: PathBuf,
    /// A node with all host names and addresses that others use to reach it: broker-1=broker-1.example,10.0.0.5. Quote
    /// a range for several nodes: 'broker-{1..3}=broker-{0..2}.brokers.shop.svc'. `localhost` includes 127.0.0.1 and
    /// ::1.
    #[arg(value_name = "NODE=NAME,...", required_unless_present = "clients")]
    pub nodes: Vec<NodeSpecs>,
    /// A client name; may be repeated.
    #[arg(long = "client", value_name = "NAME", value_parser = parse_client)]
    pub clients: Vec<Subject>,
    /// Path at which each folder will be installed on its host, such as /etc/millrace/tls; by default, where it is
    /// created.
    #[arg(long, value_name = "PATH")]
    pub at: Option<PathBuf>,
    /// Validity period of the certificates, such as 365d or 12h.
    #[arg(long, value_name = "TIME", default_value = "365d", value_parser = parse_validity)]
    pub valid: Duration,
    /// Validity period of a newly created CA.
    #[arg(long, value_name = "TIME", default_value = "3650d", value_parser = parse_validity)]
    pub authority_valid: Duration,
    /// Also replace existing keys and certificates, for example when a node's names change.
    #[arg(long)]
    pub replace: bool,
    /// Show what would change, without writing any file.
    #[arg(long)]
    pub dry_run: bool,
}

/// Options of `list`.
#[derive(Debug, Args)]
pub struct ListCertificatesArgs {
    /// Directory that holds the certificates.
    #[arg(value_name = "DIR")]
    pub dir: PathBuf,
    /// Exit with code 1 if a certificate expires soon.
    #[arg(long)]
    pub check: bool,
    /// A certificate expires soon if it expires within this time.
    #[arg(long, value_name = "TIME", default_value = "30d", value_parser = parse_validity)]
    pub within: Duration,
}

/// Options of `renew`.
#[derive(Debug, Args)]
pub struct RenewArgs {
    /// Directory that holds the certificates.
    #[arg(value_name = "DIR")]
    pub dir: PathBuf,
    /// Nodes and clients to renew, regardless of their expiry dates.
    #[arg(value_name = "NAME")]
    pub names: Vec<Subject>,
    /// Renew all nodes and clients.
    #[arg(long, conflicts_with = "names")]
    pub all: bool,
    /// A certificate expires soon if it expires within this time.
    #[arg(long, value_name = "TIME", default_value = "30d", value_parser = parse_validity)]
    pub within: Duration,
    /// Validity period of the new certificates.
    #[arg(long, value_name = "TIME", default_value = "365d", value_parser = parse_validity)]
    pub valid: Duration,
    /// Show what would change, without writing any file.
    #[arg(long)]
    pub dry_run: bool,
}

/// Options of `exchange`.
#[derive(Debug, Args)]
pub struct ExchangeArgs {
    /// Directory that holds the certificates.
    #[arg(value_name = "DIR")]
    pub dir: PathBuf,
    /// The step to perform.
    pub step: Option<RotationStep>,
    /// Validity period of the new certificates.
    #[arg(long, value_name = "TIME", default_value = "365d", value_parser = parse_validity)]
    pub valid: Duration,
    /// Validity period of the new CA.
    #[arg(long, value_name = "TIME", default_value = "3650d", value_parser = parse_validity)]
    pub authority_valid: Duration,
    /// Show what would change, without writing any file.
    #[arg(long)]
    pub dry_run: bool,
}

/// A step of a CA rotation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum RotationStep {
    /// Step 1: create a new CA and add it to every truststore.
    TrustBoth,
    /// Step 2: reissue all certificates, signed by the new CA.
    UseNew,
    /// Step 3: remove the old CA from every truststore.
    ForgetOld,
}

/// The nodes of one command-line argument.
#[derive(Debug, Clone)]
pub struct NodeSpecs(pub Vec<NodeSpec>);

impl FromStr for NodeSpecs {
    type Err = String;

    fn from_str(word: &str) -> Result<Self, String> {
        pattern::parse_nodes(word).map(Self)
    }
}

fn parse_client(text: &str) -> Result<Subject, String> {
    let subject: Subject = text.parse()?;
    match subject.role() {
        None => Ok(subject),
        Some(_) => Err(format!(
            "{text} is a node, not a client: specify it as {text}=NAME,ADDRESS,…"
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn node_name_is_rejected_as_a_client() {
        let error = parse_client("broker-1").expect_err("a client could pass for a node");
        assert!(error.contains("broker-1=NAME"), "{error}");
    }
}
