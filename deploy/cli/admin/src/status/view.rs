//! The cluster status and its problems.

use cli_client::describe::BrokerView;
use cli_client::outages::LossView;
use cli_client::quorum_status::{BalancerView, QuorumView, RejectedBroker, UnmetGoalView};
use cli_io::terminal::table::{format_ids, pluralize};
use serde::Serialize;

use super::certificates::CertificateView;
use super::clocks;
use super::disks::LogDirView;
use super::nodes::{ReportingNode, reporting_nodes, security_differences, stray_logs};
use super::offline_logs::OfflineLogs;
use super::partitions::PartitionsView;
use super::transactions::BlockingTransactionsView;
use crate::explain::ExplanationView;
use crate::paused_retention::PausedRetention;

/// More outages of one broker, or more losses, are only counted.
const LISTED_MAX: usize = 10;

/// The status of a cluster.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct StatusView {
    /// The cluster id, if any node reported it.
    pub cluster_id: Option<String>,
    /// `None` if it could not be queried.
    pub quorum: Option<QuorumView>,
    /// `None` if it could not be queried.
    pub brokers: Option<Vec<BrokerView>>,
    /// False if no broker described the cluster. The brokers and partitions are then from the controllers.
    pub broker_responded: bool,
    /// The log directories of the brokers that responded.
    pub log_dirs: Vec<LogDirView>,
    /// `None` if it could not be queried.
    pub partitions: Option<PartitionsView>,
    /// Partitions whose leader has no usable log.
    pub unserved: Vec<OfflineLogs>,
    /// One message for each broker that a Kubernetes scale-down cannot drain.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub blocked_scale_downs: Vec<String>,
    /// One message for each internal topic that has one replica, although there are brokers for more.
    #[serde(skip)]
    pub unreplicated_internal_topics: Vec<String>,
    /// Set while retention waits for an operator after a metadata rollback.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub paused_retention: Option<PausedRetention>,
    /// The events that lost or may have lost records, until an operator acknowledges them. Brokers list only the first
    /// thousands of `loss_count`.
    pub losses: Vec<LossView>,
    pub loss_count: usize,
    /// `None` if the brokers do not report transactions.
    pub transactions: Option<BlockingTransactionsView>,
    /// The certificates in use, soonest expiry first. Empty with plaintext.
    pub certificates: Vec<CertificateView>,
    /// The causes of leaderless or under-min-ISR partitions. `None` if there are none, or no controller responds.
    pub explained: Option<ExplanationView>,
    /// One message for each item that could not be queried.
    pub unknown: Vec<String>,
}

impl StatusView {
    /// Returns one line for each problem or unknown item.
    pub fn problems(&self) -> Vec<String> {
        let mut found = self.unknown.clone();
        if let Some(quorum) = &self.quorum {
            found.extend(quorum.leader.is_none().then(|| quorum.leader_text()));
            found.extend(quorum.controller_problems());
            found.extend(quorum.next.iter().map(|next| format!("next: {next}")));
        }
        found.extend(self.following_problems());
        found.extend(self.restarts());
        found.extend(self.shortfalls());
        found.extend(self.stalls());
        found.extend(self.blocked_scale_downs.iter().cloned());
        let brokers = self.brokers.iter().flatten();
        let fenced: Vec<i32> = brokers
            .filter(|broker| broker.fenced)
            .map(|broker| broker.id)
            .collect();
        found.extend(match fenced.as_slice() {
            [] => None,
            [item] => Some(format!("broker {item} is fenced")),
            many => Some(format!("brokers {} are fenced", format_ids(many))),
        });
        found.extend(self.resource_problems());
        let Some(partitions) = &self.partitions else {
            return found;
        };
        let leaderless = partitions.leaderless.len();
        found.extend(
            (leaderless > 0).then(|| format!("{} without a leader", pluralize(leaderless, "partition"))),
        );
        let under_min_isr = partitions.under_min_in_sync.as_ref().map_or(0, Vec::len);
        found.extend((under_min_isr > 0).then(|| {
            format!(
                "{} with too few in-sync replicas",
                pluralize(under_min_isr, "partition")
            )
        }));
        found
    }

    /// Returns one line for each problem of a disk, a log, a transaction, a certificate or the balancer.
    pub fn resource_problems(&self) -> Vec<String> {
        let mut found = Vec::new();
        found.extend(self.log_dirs.iter().filter_map(LogDirView::problem));
        found.extend(self.log_dirs.iter().flat_map(LogDirView::log_problems));
        found.extend(self.unserved.iter().map(OfflineLogs::problem));
        found.extend(
            self.transactions
                .iter()
                .flat_map(BlockingTransactionsView::problems),
        );
        let paused = self
            .paused_retention
            .iter()
            .filter(|paused| paused.keeps_expired_records());
        found.extend(paused.map(PausedRetention::describe));
        found.extend(self.certificates.iter().filter_map(CertificateView::problem));
        found.extend(
            self.balancer()
                .into_iter()
                .flat_map(BalancerView::problems)
                .map(UnmetGoalView::describe),
        );
        found
    }

    /// Returns one line for each risk that harms no client now, and so does not fail `--check`.
    pub fn notices(&self) -> Vec<String> {
        let nodes = self.reporting_nodes();
        let clocks = clocks::compare(&nodes)
            .into_iter()
            .filter(|clock| !clock.is_harmful);
        let risks = clocks.map(|clock| clock.risk).chain(stray_logs(&nodes));
        let mut lines = self.unreplicated_internal_topics.clone();
        lines.extend(risks.map(|risk| risk.to_string()));
        lines
    }

    fn reporting_nodes(&self) -> Vec<ReportingNode<'_>> {
        reporting_nodes(self.brokers.as_deref().unwrap_or_default(), self.quorum.as_ref())
    }

    fn clock_problems(&self) -> impl Iterator<Item = String> {
        let clocks = clocks::compare(&self.reporting_nodes()).into_iter();
        clocks
            .filter(|clock| clock.is_harmful)
            .map(|clock| clock.risk.to_string())
    }

    /// Returns the balancer's latest plan.
    pub fn balancer(&self) -> Option<&BalancerView> {
        self.quorum.as_ref()?.balancer.as_ref()
    }

    /// Returns one line for each node that holds a restart lease or waits for one.
    pub fn restarts(&self) -> Vec<String> {
        self.quorum
            .iter()
            .flat_map(|quorum| &quorum.restarts)
            .map(|lease| lease.describe())
            .collect()
    }

    /// Returns one line for each broker that others cannot rely on yet, unless its restart lease already says so.
    pub fn shortfalls(&self) -> Vec<String> {
        let restarts = || self.quorum.iter().flat_map(|quorum| &quorum.restarts);
        let brokers = self.brokers.iter().flatten();
        brokers
            .filter(|broker| !restarts().any(|lease| lease.id == broker.id && !lease.waiting))
            .filter_map(|broker| Some(format!("broker {} is {}", broker.id, broker.shortfall.as_ref()?)))
            .collect()
    }

    /// Returns one line for each of the first moves, repairs and cleanups that make no progress.
    pub fn stalls(&self) -> Vec<String> {
        let of_controller = self.quorum.iter().flat_map(|quorum| &quorum.stalls);
        let of_brokers = self.brokers.iter().flatten().flat_map(|broker| &broker.stalls);
        let stalls: Vec<_> = of_controller.chain(of_brokers).collect();
        let listed = stalls.iter().take(LISTED_MAX);
        let mut lines: Vec<String> = listed
            .map(|stall| format!("{}; {}", stall.describe(), stall.next))
            .collect();
        if let rest @ 1.. = stalls.len().saturating_sub(LISTED_MAX) {
            lines.push(format!("{rest} more are stalled; --json lists them"));
        }
        lines
    }

    /// Returns one line for each of the first client failures and outages of each broker.
    pub fn outages(&self) -> Vec<String> {
        let mut lines = Vec::new();
        for broker in self.brokers.iter().flatten() {
            let failures = broker.client_failures.iter().take(LISTED_MAX);
            lines
                .extend(failures.map(|failure| format!("{}; {}", failure.describe(broker.id), failure.next)));
            let listed = broker.outages.iter().take(LISTED_MAX);
            lines.extend(listed.map(|outage| outage.describe(broker.id)));
            if let rest @ 1.. = (broker.outage_count as usize).saturating_sub(LISTED_MAX) {
                lines.push(format!(
                    "broker {} has {rest} more outages; --json lists them",
                    broker.id
                ));
            }
        }
        lines
    }

    /// Returns one line for each of the first failures of each broker that may be the fault of the clients.
    pub fn client_errors(&self) -> Vec<String> {
        let of_broker = |broker: &BrokerView| {
            let listed = broker.client_errors.iter().take(LISTED_MAX);
            listed
                .map(|error| error.describe_as_notice(broker.id))
                .collect::<Vec<_>>()
        };
        self.brokers.iter().flatten().flat_map(of_broker).collect()
    }

    /// Returns one line for each of the first losses.
    pub fn loss_lines(&self) -> Vec<String> {
        let mut lines: Vec<String> = self
            .losses
            .iter()
            .take(LISTED_MAX)
            .map(LossView::describe)
            .collect();
        if let rest @ 1.. = self.loss_count.saturating_sub(LISTED_MAX) {
            lines.push(format!("and {rest} more; `millrace loss list` shows all"));
        }
        lines
    }

    /// Returns true if a controller rejects this broker.
    pub fn is_rejected(&self, id: i32) -> bool {
        self.rejected_brokers().any(|broker| broker.id == id)
    }

    fn rejected_brokers(&self) -> impl Iterator<Item = &RejectedBroker> {
        self.quorum.iter().flat_map(|quorum| &quorum.rejected_brokers)
    }

    /// Returns one line for each broker that the controllers reject, that does not follow them, or that reports a problem.
    pub fn following_problems(&self) -> Vec<String> {
        let brokers = self.brokers.as_deref().unwrap_or_default();
        let accepted = brokers.iter().filter(|broker| !self.is_rejected(broker.id));
        let not_following = accepted.filter_map(|broker| {
            let evidence = broker.not_following.as_ref()?;
            Some(format!(
                "broker {} does not follow the controllers: {evidence}",
                broker.id
            ))
        });
        let rejected = self.rejected_brokers().map(RejectedBroker::problem);
        let security = brokers.iter().filter_map(|broker| {
            let problem = broker.security_problem.as_ref()?;
            Some(format!("broker {}: {problem}", broker.id))
        });
        let tiering = brokers.iter().flat_map(|broker| {
            let problems = broker.tiering_problems.iter();
            problems.map(|problem| format!("{}; {}", problem.describe(broker.id), problem.next))
        });
        let coordinators = brokers.iter().flat_map(|broker| {
            let problems = broker.coordinator_problems.iter();
            problems.map(|problem| format!("{}; {}", problem.describe(broker.id), problem.next))
        });
        let audit = brokers.iter().filter_map(|broker| {
            let problem = broker.audit_problem.as_ref()?;
            Some(format!("broker {}: {problem}", broker.id))
        });
        let registries = brokers.iter().flat_map(|broker| {
            let problems = broker.schema_registry_problems.iter();
            problems.map(|problem| format!("the schema registry of broker {}: {problem}", broker.id))
        });
        rejected
            .chain(not_following)
            .chain(security)
            .chain(coordinators)
            .chain(tiering)
            .chain(registries)
            .chain(audit)
            .chain(
                brokers
                    .iter()
                    .flat_map(|broker| broker.internal_topic_problems.clone()),
            )
            .chain(security_differences(brokers, self.quorum.as_ref()))
            .chain(self.clock_problems())
            .chain(self.mirror_problems())
            .chain(self.outages())
            .collect()
    }

    /// A lost source affects every partition, so each mirror gets one line.
    fn mirror_problems(&self) -> Vec<String> {
        let mut all: Vec<_> = self
            .brokers
            .iter()
            .flatten()
            .flat_map(|broker| &broker.mirror_problems)
            .collect();
        all.sort_by_key(|problem| (&problem.mirror, problem.partition.is_none(), &problem.partition));
        all.dedup_by_key(|problem| problem.mirror.clone());
        all.iter()
            .map(|problem| format!("{}; {}", problem.describe(), problem.next))
            .collect()
    }

    /// Returns the JSON output: all fields, the problems that `--check` reports, and the notices.
    pub fn to_json(&self) -> impl Serialize {
        #[derive(Serialize)]
        struct WithProblems<'a> {
            #[serde(flatten)]
            view: &'a StatusView,
            balancer: Option<&'a BalancerView>,
            problems: Vec<String>,
            notices: Vec<String>,
        }
        WithProblems {
            view: self,
            balancer: self.balancer(),
            problems: self.problems(),
            notices: self.notices(),
        }
    }
}
