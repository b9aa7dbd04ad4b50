//! The command lines of `certificates`.

use std::path::PathBuf;
use std::str::FromStr;
use std::time::Duration;

use clap::{Args, Subcommand, ValueEnum};

use super::pattern::{self, NodeSpec};
use super::subject::Subject;
use crate::parse::parse_validity;

/// What to do with certificates.
#[derive(Debug, Subcommand)]
pub enum CertificatesCommand {
    /// Make keys and certificates of nodes and clients, and first the authority that signs them. Given again with others, it
    /// adds them.
    Create(CreateCertificatesArgs),
    /// Show whose certificate ends when, soonest first.
    List(ListCertificatesArgs),
    /// Make new keys and certificates, with the same names, for those that end soon.
    Renew(RenewArgs),
    /// Exchange the authority in three steps, without an interruption; without a step it shows which one is next.
    Exchange(ExchangeArgs),
}

/// Options of `create`.
#[derive(Debug, Args)]
pub struct CreateCertificatesArgs {
    /// Where they are kept, each in a folder of its own.
    #[arg(value_name = "DIR")]
    pub dir: PathBuf,
    /// A node with all names and addresses at which others dial it: broker-1=broker-1.example,10.0.0.5. In quotes, several at
    /// once: 'broker-{1..3}=broker-{0..2}.brokers.shop.svc'. `localhost` is also 127.0.0.1 and ::1.
    #[arg(value_name = "NODE=NAME,...", required_unless_present = "clients")]
    pub nodes: Vec<NodeSpecs>,
    /// A client; may be repeated.
    #[arg(long = "client", value_name = "NAME", value_parser = parse_client)]
    pub clients: Vec<Subject>,
    /// Where each folder will lie on the machine that uses it, such as /etc/millrace/tls; without it, where it is made.
    #[arg(long, value_name = "PATH")]
    pub at: Option<PathBuf>,
    /// For how long the certificates hold: 365d, 12h.
    #[arg(long, value_name = "TIME", default_value = "365d", value_parser = parse_validity)]
    pub valid: Duration,
    /// For how long a new authority holds.
    #[arg(long, value_name = "TIME", default_value = "3650d", value_parser = parse_validity)]
    pub authority_valid: Duration,
    /// Make new keys also for those who have one, as when a node gets other names.
    #[arg(long)]
    pub replace: bool,
}

/// Options of `list`.
#[derive(Debug, Args)]
pub struct ListCertificatesArgs {
    /// Where they are kept.
    #[arg(value_name = "DIR")]
    pub dir: PathBuf,
    /// End with exit code 1 if something ends soon.
    #[arg(long)]
    pub check: bool,
    /// What is soon.
    #[arg(long, value_name = "TIME", default_value = "30d", value_parser = parse_validity)]
    pub within: Duration,
}

/// Options of `renew`.
#[derive(Debug, Args)]
pub struct RenewArgs {
    /// Where they are kept.
    #[arg(value_name = "DIR")]
    pub dir: PathBuf,
    /// Nodes and clients, whenever their certificates end.
    #[arg(value_name = "NAME")]
    pub names: Vec<Subject>,
    /// All nodes and clients.
    #[arg(long, conflicts_with = "names")]
    pub all: bool,
    /// What is soon.
    #[arg(long, value_name = "TIME", default_value = "30d", value_parser = parse_validity)]
    pub within: Duration,
    /// For how long the new ones hold.
    #[arg(long, value_name = "TIME", default_value = "365d", value_parser = parse_validity)]
    pub valid: Duration,
}

/// Options of `exchange`.
#[derive(Debug, Args)]
pub struct ExchangeArgs {
    /// Where they are kept.
    #[arg(value_name = "DIR")]
    pub dir: PathBuf,
    /// What to do.
    pub step: Option<RotationStep>,
    /// For how long the new certificates hold.
    #[arg(long, value_name = "TIME", default_value = "365d", value_parser = parse_validity)]
    pub valid: Duration,
    /// For how long the new authority holds.
    #[arg(long, value_name = "TIME", default_value = "3650d", value_parser = parse_validity)]
    pub authority_valid: Duration,
}

/// A step of an exchange.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum RotationStep {
    /// First: make a new authority, and let everybody trust both.
    TrustBoth,
    /// Second: make all certificates anew, signed by the new one.
    UseNew,
    /// Third: trust the old one no more.
    ForgetOld,
}

/// The nodes of one word.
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
