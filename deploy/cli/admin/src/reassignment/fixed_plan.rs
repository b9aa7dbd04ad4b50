//! Applies a plan that was computed once: a balance, a move, or a change of the replication factor.
//!
//! This module must not restart a reassignment that another client has cancelled or replaced.

use cli_client::client::Client;
use cli_client::policies;
use cli_io::error::CliError;
use cli_io::terminal::table::pluralize;
use cli_io::terminal::{Style, eprint, print, print_json, print_lines};
use config::policy_checker::PolicyChecker;

use super::cluster_state::{ClusterState, PartitionKey, Placement};
use super::executor::{ReassignmentExecutor, ThrottleArgs, reconcile_until_done};
use super::new_leaders::{self, OldLeaders};
use super::plan::{PlanScope, TargetAssignments};
use super::{election, proposal, requests};

/// A plan and the state that it was computed from.
#[derive(Debug)]
pub struct FixedPlan {
    pub before: ClusterState,
    pub targets: TargetAssignments,
    pub scope: PlanScope,
}

impl FixedPlan {
    /// Makes the same checks as [`Self::execute`], and prints the plan.
    ///
    /// # Errors
    /// Fails if the cluster would reject the plan.
    pub async fn dry_run(&self, client: &mut Client, style: Style) -> Result<(), CliError> {
        self.validate(client).await?;
        self.print(style, "Nothing was changed.");
        Ok(())
    }

    /// Prints the plan as not executed. The text form ends with `last_line`.
    pub fn print(&self, style: Style, last_line: &str) {
        self.print_text(style);
        match style {
            Style::Text => print(last_line),
            Style::Json => print_json(&proposal::json(&self.before, &self.targets, self.scope, false)),
        }
    }

    /// Prints the plan, applies it, and waits until it is complete.
    ///
    /// # Errors
    /// Fails if the cluster rejects the plan or stays unresponsive, or if another client cancels a part of it.
    pub async fn execute(
        &self,
        client: &mut Client,
        pace: ThrottleArgs,
        style: Style,
    ) -> Result<(), CliError> {
        self.validate(client).await?;
        self.print_text(style);
        let mut executor = ReassignmentExecutor::new(pace);
        let mut overridden = None;
        let mut elected_after = 0;
        let old_leaders = self.diskless_leaders();
        let round = async |client: &mut Client, now: ClusterState| {
            let pending = self.pending(&now, &executor).unwrap_or_else(|name| {
                overridden = Some(name);
                TargetAssignments::new()
            });
            let is_done = executor
                .step(client, &now, pending, |name, placement| {
                    self.covers(name, placement)
                })
                .await?;
            if overridden.is_some() {
                return Ok(is_done);
            }
            // The partitions that have arrived do not wait for a stalled one.
            let arrived = executor
                .moved
                .keys()
                .filter(|name| !now.is_reassigning(name))
                .count();
            if is_done || (executor.longest_stall().is_some() && elected_after < arrived) {
                self.elect_leaders(client, &now).await?;
                elected_after = arrived;
            }
            if is_done && let Some(reason) = new_leaders::find_unserved(client, &now, &old_leaders).await? {
                return Err(CliError::Failed(reason));
            }
            Ok(is_done)
        };
        reconcile_until_done(client.conn_config(), round).await.map_err(|error| {
            CliError::Failed(format!(
                "{error}\nif reassignments have started, they keep running with their throttle; run the command \
                 again to finish, or stop them with `millrace partition cancel`"
            ))
        })?;
        if let Some(name) = overridden {
            return Err(self.overridden_error(&name));
        }
        match style {
            Style::Text => print(&format!(
                "{} moved.",
                pluralize(executor.moved.len(), "partition")
            )),
            Style::Json => print_json(&proposal::json(&self.before, &self.targets, self.scope, true)),
        }
        Ok(())
    }

    /// The cluster would reject a new replication factor only after the throttles are set.
    async fn validate(&self, client: &mut Client) -> Result<(), CliError> {
        requests::validate(client, &self.before, &self.targets).await?;
        for (name, leader) in self.diskless_leaders() {
            let target = &self.targets[&name];
            let is_successor = |id| Some(id) != leader && target.contains(&id);
            if let Some(reason) = new_leaders::takeover_objection(client, &[name], is_successor).await? {
                return Err(CliError::Failed(format!("cannot move the partition: {reason}")));
            }
        }
        let is_resized = |name, factor| {
            self.before
                .partitions
                .get(name)
                .is_some_and(|placement| !placement.is_diskless && placement.target.len() != factor)
        };
        let resized = Vec::from_iter(
            self.targets
                .iter()
                .filter(|(name, target)| is_resized(*name, target.len())),
        );
        if resized.is_empty() {
            return Ok(());
        }
        let views = policies::describe(client).await?.unwrap_or_default();
        for (name, view) in views.iter().filter(|(_, view)| view.policy.principals.is_empty()) {
            let checker = PolicyChecker::new(&view.policy);
            for ((topic, _), target) in resized.iter().filter(|((topic, _), _)| checker.covers(topic)) {
                checker.check_replication_factor(target.len()).map_err(|rule| {
                    CliError::Failed(format!("topic {topic} would break policy {name:?}: {rule}"))
                })?;
            }
        }
        Ok(())
    }

    /// A diskless partition has no ISR whose members show that they can serve it.
    fn diskless_leaders(&self) -> OldLeaders {
        let planned = self
            .targets
            .keys()
            .map(|name| (name, &self.before.partitions[name]));
        let diskless = planned.filter(|(_, placement)| placement.is_diskless);
        diskless
            .map(|(name, placement)| (name.clone(), placement.leader))
            .collect()
    }

    fn overridden_error(&self, name @ (topic, index): &PartitionKey) -> CliError {
        let cause = if self.before.partitions[name].is_diskless {
            format!(
                "the diskless partition {topic}-{index} did not reach its target, because one of the two brokers has \
                 stopped or cannot use the object store (see `millrace status`), or because another client cancelled \
                 or replaced the reassignment"
            )
        } else {
            format!("another client cancelled or replaced the reassignment of {topic}-{index}")
        };
        CliError::Failed(format!(
            "{cause}, so no more were started; run the command again to continue"
        ))
    }

    fn print_text(&self, style: Style) {
        if style == Style::Text {
            print_lines(proposal::lines(&self.before, &self.targets, self.scope));
        }
    }

    fn covers(&self, name: &PartitionKey, placement: &Placement) -> bool {
        self.scope == PlanScope::Cluster || self.targets.get(name) == Some(&placement.target)
    }

    /// Returns the reassignments that still have to be started, or a partition that another client has changed.
    fn pending(
        &self,
        now: &ClusterState,
        executor: &ReassignmentExecutor,
    ) -> Result<TargetAssignments, PartitionKey> {
        let mut pending = TargetAssignments::new();
        for (name, target) in &self.targets {
            let Some(placement) = now
                .partitions
                .get(name)
                .filter(|placement| placement.target != *target)
            else {
                continue;
            };
            let may_start = !placement.is_reassigning() || self.before.is_stuck(name);
            let is_unchanged = may_start && placement.target == self.before.partitions[name].target;
            let was_started = executor.moved.get(name) == Some(target);
            if was_started || (!is_unchanged && self.scope == PlanScope::Targets) {
                return Err(name.clone());
            }
            pending.extend(is_unchanged.then(|| (name.clone(), target.clone())));
        }
        Ok(pending)
    }

    async fn elect_leaders(&self, client: &mut Client, now: &ClusterState) -> Result<(), CliError> {
        let partitions = now.select(|name, placement| {
            self.covers(name, placement) && !placement.is_reassigning() && !placement.has_preferred_leader()
        });
        let failures = election::elect_preferred(client, &partitions).await?;
        if !failures.is_empty() {
            eprint(&format!(
                "the preferred leader of {} cannot be elected yet; run `millrace partition elect` later",
                pluralize(failures.len(), "partition")
            ));
        }
        Ok(())
    }
}
