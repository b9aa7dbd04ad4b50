//! The metadata that a restore continues from: a backup, or what the controllers have.

use std::collections::BTreeSet;
use std::time::Duration;

use cli_client::connection_config::ConnectionConfig;
use cli_client::metadata_history::{HistoryDepth, MetadataHistory};
use cli_client::quorum::Quorum;
use cli_io::address::Address;
use cli_io::error::CliError;
use cli_io::terminal::table::format_ids;
use cli_io::terminal::times::format_duration;
use grpc::backup::Backup;
use grpc::v1::Inventory;
use host::{Clock as _, OsClock};
use ids::BrokerId;
use metadata::image::Image;
use serde_json::{Value, json};

use super::brokers;
use super::losses::{Losses, expected_brokers};
use super::retention::{RecordsAtStake, with_adopted_configs};
use super::seed::SeedPlan;
use crate::metadata::backup_file::BackupSummary;
use controller_core::command::AdoptionPolicy;
use controller_core::rollback::admission::has_diverged;

/// The metadata, and the controllers that have it or will get it.
pub struct OlderMetadata {
    /// Its `brokers` are the addresses of the controllers.
    pub controllers: ConnectionConfig,
    image: Image,
    cluster_id: String,
    founding_id: String,
    /// The controller that collects the inventories. Only the active one reaches brokers that have a session.
    collector: Address,
    backup: Option<PendingBackup>,
}

struct PendingBackup {
    plan: SeedPlan,
    summary: BackupSummary,
    age_ms: i64,
    /// The active controller, once the backup is restored.
    active: Option<i32>,
}

impl OlderMetadata {
    /// Returns true if there is neither a backup, nor a topic, nor an earlier restore to finish.
    pub fn is_empty(&self) -> bool {
        self.backup.is_none() && self.image.topics.is_empty() && self.image.rollback.last.is_none()
    }

    /// Checks that the controllers can take a backup.
    ///
    /// # Errors
    /// Fails if a controller cannot take it.
    pub async fn from_backup(
        (backup, image): (Backup, Image),
        controllers: ConnectionConfig,
        timeout: Duration,
        say: &impl Fn(&str),
    ) -> Result<Self, CliError> {
        let summary = BackupSummary::new(&backup, Some(&image));
        let age_ms = OsClock::new().wall().0.saturating_sub(backup.created_ms).max(0);
        say(&format!(
            "The backup is of {}, and {} old.",
            summary.origin(),
            format_duration(age_ms)
        ));
        say(&format!("It has {}.", summary.contents()));
        let plan = SeedPlan::prepare(&controllers, &backup, timeout).await?;
        Ok(OlderMetadata {
            controllers: controllers.with_brokers(plan.addresses()),
            image,
            cluster_id: backup.cluster_id.clone(),
            founding_id: plan.founding_id().to_owned(),
            collector: plan.addresses().swap_remove(0),
            backup: Some(PendingBackup {
                plan,
                summary,
                age_ms,
                active: None,
            }),
        })
    }

    /// Loads the metadata of a running quorum.
    ///
    /// # Errors
    /// Fails if no controller is active.
    pub async fn from_quorum(config: &ConnectionConfig, addresses: Vec<Address>) -> Result<Self, CliError> {
        let quorum = Quorum::discover(config, addresses).await?;
        let (collector, status) = quorum.members[0].clone();
        if !status.active {
            return Err(CliError::Failed(
                "no controller is active; `millrace explain` names the next step".to_owned(),
            ));
        }
        let history = MetadataHistory::open(&quorum, HistoryDepth::Latest).await?;
        Ok(OlderMetadata {
            controllers: config.with_brokers(
                quorum
                    .members
                    .iter()
                    .map(|(address, _)| address.clone())
                    .collect(),
            ),
            image: history.replay(|_| {}).await?,
            cluster_id: status.cluster_id,
            founding_id: status.founding.unwrap_or_default(),
            collector,
            backup: None,
        })
    }

    /// Collects the brokers' inventories, and compares them with the metadata. The operator expects the `named` brokers too.
    ///
    /// # Errors
    /// Fails if the controller does not respond.
    pub async fn compare(
        &mut self,
        policy: &AdoptionPolicy,
        named: &BTreeSet<BrokerId>,
        timeout: Duration,
    ) -> Result<(Vec<Inventory>, Losses), CliError> {
        let collector = (&self.collector, &self.controllers);
        let expected = expected_brokers(&self.image, &[], named);
        let inventories = brokers::collect(collector, &self.cluster_id, &expected, timeout).await?;
        if self.backup.is_none() {
            // Brokers that follow these controllers have moved on meanwhile, and must not seem to be ahead.
            *self = Self::from_quorum(&self.controllers, self.controllers.brokers.clone()).await?;
        }
        let decoded: Result<Vec<_>, _> = inventories
            .iter()
            .map(|inventory| inventory.decode_for(&self.founding_id))
            .collect();
        let decoded = decoded
            .map_err(|problem| CliError::Failed(format!("a broker's report is invalid: {problem}")))?;
        let losses = Losses::new(
            &self.image,
            &self.adopted_image(&decoded, policy),
            &decoded,
            named,
        );
        Ok((inventories, losses))
    }

    fn adopted_image(
        &self,
        inventories: &[metadata::inventory::Inventory],
        policy: &AdoptionPolicy,
    ) -> Image {
        if policy.adopts_served {
            with_adopted_configs(&self.image, inventories)
        } else {
            self.image.clone()
        }
    }

    /// Returns the records whose retention stays paused, or `None` if no pause is expected.
    pub fn records_at_stake(
        &self,
        inventories: &[Inventory],
        policy: &AdoptionPolicy,
    ) -> Option<RecordsAtStake> {
        let decode = |inventory: &Inventory| inventory.decode_for(&self.founding_id).ok();
        let inventories: Vec<_> = inventories.iter().filter_map(decode).collect();
        let is_rolled_back = self.backup.is_some()
            || self.image.rollback.is_retention_paused()
            || inventories
                .iter()
                .any(|inventory| has_diverged(&self.image, &inventory.lineage));
        if !is_rolled_back {
            return None;
        }
        let adopted = self.adopted_image(&inventories, policy);
        RecordsAtStake::new(&self.image, &adopted, &inventories)
    }

    /// Describes what [`Self::seed`] would do, if anything.
    pub fn seed_plan(&self) -> Option<String> {
        let voters = format_ids(&self.backup.as_ref()?.plan.voter_ids());
        Some(format!(
            "With --execute, the controllers ({voters}) restart from the backup."
        ))
    }

    /// Restarts the controllers from the backup, if there is one.
    ///
    /// # Errors
    /// As [`SeedPlan::execute`].
    pub async fn seed(&mut self, timeout: Duration, say: &impl Fn(&str)) -> Result<(), CliError> {
        if let Some(backup) = &mut self.backup {
            let active = backup.plan.execute(timeout).await?;
            let voters = format_ids(&backup.plan.voter_ids());
            say(&format!(
                "Restored the controllers ({voters}); controller {} is active.",
                active.state.id
            ));
            backup.active = Some(active.state.id);
            self.collector = active.address;
        }
        Ok(())
    }

    /// Returns the fields of the JSON output that describe the backup.
    pub fn to_json(&self) -> Value {
        self.backup.as_ref().map_or_else(
            || json!({}),
            |backup| json!({ "backup": backup.summary, "age_ms": backup.age_ms, "voters": backup.plan.voter_ids(), "active": backup.active }),
        )
    }
}
