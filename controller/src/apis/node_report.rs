//! The controller's report on its machine and its configuration, and the notification of a backup.

use std::sync::Arc;

use grpc::v1;
use metadata::image::Image;
use tonic::{Request, Response, Status};

use super::context::ServiceContext;

/// Builds the report. It does not wait for the disk.
pub fn build(context: &ServiceContext, image: &Image) -> v1::NodeReport {
    let now = context.clock.wall();
    let founding_id = context.quorum.peers().founding_id();
    v1::NodeReport {
        backup_age_ms: founding_id.and_then(|id| context.last_backup.age_ms(&id, now)),
        ..server::node_report::node_report(&context.config, image, &context.tls_configs, now)
    }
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
