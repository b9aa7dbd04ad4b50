//! The controller's report on its machine and its configuration, and the notification of a backup.

use std::sync::Arc;

use findings::{Code, Finding};
use grpc::v1;
use metadata::image::Image;
use tonic::{Request, Response, Status};

use super::context::ServiceContext;
use crate::disk_space::{DiskSpace, LOW_SPACE_BYTES};

/// Builds the report. It does not wait for the disk.
pub fn build(context: &ServiceContext, image: &Image) -> v1::NodeReport {
    let now = context.clock.wall();
    let founding_id = context.quorum.peers().founding_id();
    v1::NodeReport {
        backup_age_ms: founding_id.and_then(|id| context.last_backup.age_ms(&id, now)),
        ..server::node_report::node_report(context.super_users.config(), image, &context.tls_configs, now)
    }
}

/// Returns the problems that only this controller knows of.
pub fn findings(context: &ServiceContext, image: &Image) -> Vec<v1::Finding> {
    let mut findings = Vec::from_iter(disk_finding(context));
    // Brokers keep their sessions only with the active controller.
    if context.inbox.watch_active().borrow().is_some() {
        let crash_loops = context.crash_loops.lock();
        findings.extend(image.brokers.keys().filter_map(|id| crash_loops.finding(*id)));
    }
    findings.into_iter().map(Into::into).collect()
}

fn disk_finding(context: &ServiceContext) -> Option<Finding> {
    let id = context.quorum.peers().controller_id().0;
    let summary = match context.inbox.space() {
        DiskSpace::Enough => None,
        DiskSpace::Scarce => Some(format!(
            "controller {id} creates no topics or partitions, because its disk is almost full"
        )),
        DiskSpace::Exhausted => Some(format!(
            "controller {id} cannot stay active or store metadata, because its disk is full"
        )),
    };
    let step = format!(
        "free more than {} MiB on the disk of its metadata.log.dir: enlarge the disk, or move away files that are not Millrace's",
        LOW_SPACE_BYTES >> 20
    );
    Some(
        Finding::new(Code::ControllerDiskFull, summary?)
            .controller(id)
            .step(step),
    )
}

/// Receives the notifications of `millrace metadata backup`.
pub struct BackupsService(pub Arc<ServiceContext>);

#[tonic::async_trait]
impl v1::backups_server::Backups for BackupsService {
    async fn record_backup(
        &self,
        request: Request<v1::RecordBackupRequest>,
    ) -> Result<Response<v1::RecordBackupReply>, Status> {
        let peers = self.0.quorum.peers();
        let is_own = peers.cluster_id() == Some(request.into_inner().cluster_id);
        let founding_id = if is_own { peers.founding_id() } else { None };
        let Some(founding_id) = founding_id else {
            return Err(Status::failed_precondition("the backup is of another cluster"));
        };
        let context = Arc::clone(&self.0);
        task::run_blocking(move || context.last_backup.record(&founding_id, context.clock.wall()))
            .await
            .map_err(|error| Status::internal(format!("cannot store the time of the backup: {error}")))?;
        Ok(Response::new(v1::RecordBackupReply {}))
    }
}
