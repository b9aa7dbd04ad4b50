//! Gives the coordinators what they need from the features that are built on them.

use std::sync::Arc;

use broker_coordinator::event::{CoordinatorHandle, CoordinatorServices, RemoteRuns};
use broker_metrics::damaged_records::DamagedRecords;
use broker_partitions::partition_handle::PartitionHandle;
use broker_remote_log::{RemoteStorage, scan};
use broker_share_groups::registry::ShareRegistry;
use broker_share_groups::state_client;
use broker_state::Node;
use broker_transactions::markers::MarkerSender;
use config::{SkipOffsets, keys};
use groups_core::ShareStateJob;
use ids::ProducerId;
use metadata::image::Image;
use transactions_core::MarkerRequest;

/// Implements [`CoordinatorServices`].
pub struct NodeServices {
    pub node: Arc<Node>,
    pub remote: Option<Arc<RemoteStorage>>,
    pub markers: Arc<MarkerSender>,
    pub share: Arc<ShareRegistry>,
}

impl CoordinatorServices for NodeServices {
    fn image(&self) -> Arc<Image> {
        Arc::clone(&self.node.published.load().image)
    }

    fn scan_remote(&self, handle: Arc<PartitionHandle>, offsets: std::ops::Range<ids::Offset>) -> RemoteRuns {
        scan::remote_runs(self.remote.clone(), handle, offsets)
    }

    fn skip_offsets(&self) -> SkipOffsets {
        // An older controller stores the value without checking it.
        let text = self
            .node
            .dynamic_config(&self.image(), keys::COORDINATOR_LOAD_SKIP_OFFSETS);
        SkipOffsets::parse(&text.unwrap_or_default()).unwrap_or_default()
    }

    fn damaged_records(&self) -> &DamagedRecords {
        &self.node.health.damaged_records
    }

    fn next_producer_id(&self) -> Option<ProducerId> {
        self.node
            .producer_ids
            .take(&self.node.published.load().image)
            .ok()
    }

    fn send_markers(&self, marker_request: MarkerRequest, coordinator_handle: CoordinatorHandle) {
        self.markers.send(marker_request, &coordinator_handle);
    }

    fn change_share_state(&self, job: ShareStateJob, coordinator_handle: CoordinatorHandle) {
        state_client::start_job(&self.share, job, coordinator_handle);
    }
}
