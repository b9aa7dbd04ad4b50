//! Sends the same seed to every controller, and waits until the restored quorum has an active controller.

use std::time::Duration;

use bytes::Bytes;
use cli_client::connection_config::ConnectionConfig;
use cli_client::controllers;
use cli_client::retry::{RETRY_BACKOFF, Retry};
use cli_io::address::Address;
use cli_io::error::CliError;
use futures::future::join_all;
use grpc::backup::Backup;
use grpc::v1::restore_client::RestoreClient;
use grpc::v1::{SeedChunk, SeedHeader, SeedReply};
use host::{Clock as _, Entropy as _, OsClock, OsEntropy};
use ids::{Term, Uuid};
use metadata::rollback::recovery_term;

use super::targets::{self, Target, Targets};

const CHUNK_BYTES: usize = 256 * 1024;
/// Controllers that have just been started, or are restarting after an interrupted restore, respond within this time.
const DISCOVERY_TIMEOUT: Duration = Duration::from_secs(5);
/// The time for a controller to receive, replay and store a seed is this, plus a second for each chunk.
const SEED_TIMEOUT: Duration = Duration::from_secs(30);
/// The restored log starts this far beyond the logs that it replaces, which grow until their controllers restart. A
/// controller that has not restarted yet would otherwise conclude that its peer's directory has lost entries.
const INDEX_GAP: u64 = 1_000_000;

/// A restore that every controller has agreed to.
pub struct SeedPlan {
    config: ConnectionConfig,
    targets: Vec<Target>,
    header: SeedHeader,
    file: Bytes,
}

/// One controller's progress.
enum Progress {
    Restored(Target),
    Waiting(String),
    Rejected(String),
}

impl SeedPlan {
    /// Finds the controllers in `config` and the other voters, and has each validate the seed. Changes nothing.
    ///
    /// # Errors
    /// Lists every controller that does not respond or cannot take the backup.
    pub async fn prepare(
        config: &ConnectionConfig,
        backup: &Backup,
        timeout: Duration,
    ) -> Result<Self, CliError> {
        let failed = |problems: Vec<String>| {
            CliError::Failed(format!(
                "cannot restore the backup; nothing was changed:\n{}",
                problems.join("\n")
            ))
        };
        let retry = Retry::every(RETRY_BACKOFF).with_timeout(timeout.min(DISCOVERY_TIMEOUT));
        let found = retry
            .poll_while(async || targets::discover(config).await, Result::is_err)
            .await;
        let Targets { all, voters } = found.map_err(failed)?;
        let states = || all.iter().map(|target| &target.state);
        let term = states()
            .map(|state| state.term)
            .fold(backup.position.last_term.0, u64::max);
        let log_end = states().map(|state| state.log_end).fold(0, u64::max);
        let random_bits = u128::from(OsEntropy.next_u64()) << 64 | u128::from(OsEntropy.next_u64());
        let header = SeedHeader {
            founding: Uuid::from_random_bits(random_bits).to_string(),
            term: recovery_term(Term(term), OsClock::new().wall().0).0,
            index: log_end.saturating_add(INDEX_GAP),
            voters,
            earlier: states().filter_map(|state| state.restored.clone()).collect(),
        };
        let plan = SeedPlan {
            config: config.clone(),
            targets: all,
            header,
            file: backup.encode(),
        };
        let validate = async |target| {
            let reply = plan.send(target, SeedMode::Validate).await;
            Some(describe(
                target,
                &reply.map_or_else(Some, |reply| reply.rejection)?,
            ))
        };
        let rejections = join_all(plan.targets.iter().map(validate)).await;
        let rejections: Vec<String> = rejections.into_iter().flatten().collect();
        if rejections.is_empty() {
            Ok(plan)
        } else {
            Err(failed(rejections))
        }
    }

    /// Returns the IDs of the restored quorum's voters.
    pub fn voter_ids(&self) -> Vec<i32> {
        self.header.voters.iter().map(|voter| voter.id).collect()
    }

    /// Returns the addresses of the controllers.
    pub fn addresses(&self) -> Vec<Address> {
        self.targets.iter().map(|target| target.address.clone()).collect()
    }

    /// Returns the founding ID of the restored quorum.
    pub fn founding_id(&self) -> &str {
        &self.header.founding
    }

    /// Seeds every controller, and returns the active one once all run on the restored log.
    ///
    /// # Errors
    /// Fails if a controller rejects the seed, or the quorum is not restored within `timeout` after the transfer.
    pub async fn execute(&self, timeout: Duration) -> Result<Target, CliError> {
        let mut progress = join_all(self.targets.iter().map(|target| self.advance(target))).await;
        let mut retry = Retry::every(RETRY_BACKOFF).with_timeout(timeout);
        loop {
            let mut active = None;
            let mut reasons = Vec::new();
            let mut is_rejected = false;
            for (target, progress) in self.targets.iter().zip(progress) {
                is_rejected |= matches!(progress, Progress::Rejected(_));
                match progress {
                    Progress::Restored(restored) => {
                        active = active.or(restored.state.active.then_some(restored))
                    }
                    Progress::Waiting(reason) | Progress::Rejected(reason) => {
                        reasons.push(describe(target, &reason))
                    }
                }
            }
            match active {
                Some(active) if reasons.is_empty() => return Ok(active),
                None if reasons.is_empty() => reasons.push("no controller is active yet".to_owned()),
                _ => {}
            }
            if is_rejected || retry.is_exhausted() {
                return Err(CliError::Failed(format!(
                    "the restore is incomplete; check the controllers' logs, and run this command again:\n{}",
                    reasons.join("\n")
                )));
            }
            retry.backoff_with_reason(async || reasons.join("; ")).await;
            progress = join_all(self.targets.iter().map(|target| self.advance(target))).await;
        }
    }

    /// Sends the seed unless the controller has installed it. A controller may restart before its reply is sent, so
    /// only its founding ID shows success.
    async fn advance(&self, target: &Target) -> Progress {
        let address = target.address.clone();
        match targets::inspect(&address, &self.config).await {
            Err(reason) => Progress::Waiting(reason),
            Ok(state) if state.id != target.state.id => {
                Progress::Rejected(format!("controller {} responds at this address now", state.id))
            }
            Ok(state) if state.founding == self.header.founding => {
                Progress::Restored(Target { address, state })
            }
            Ok(_) => match self.send(target, SeedMode::Store).await {
                Ok(SeedReply {
                    rejection: Some(reason),
                }) => Progress::Rejected(reason),
                Ok(SeedReply { rejection: None }) => Progress::Waiting("it is restarting".to_owned()),
                Err(reason) => Progress::Waiting(reason),
            },
        }
    }

    async fn send(&self, target: &Target, mode: SeedMode) -> Result<SeedReply, String> {
        let mut chunks = vec![SeedChunk {
            header: Some(self.header.clone()),
            validate_only: mode == SeedMode::Validate,
            bytes: Bytes::new(),
        }];
        chunks.extend(self.file.chunks(CHUNK_BYTES).map(|bytes| SeedChunk {
            bytes: self.file.slice_ref(bytes),
            ..SeedChunk::default()
        }));
        let timeout = SEED_TIMEOUT + Duration::from_secs(chunks.len() as u64);
        let send = async |channel| {
            RestoreClient::new(channel)
                .seed(futures::stream::iter(chunks))
                .await
        };
        controllers::call(&target.address, self.config.clone(), timeout, send).await
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum SeedMode {
    Validate,
    Store,
}

fn describe(target: &Target, reason: &str) -> String {
    format!("controller {} at {}: {reason}", target.state.id, target.address)
}
