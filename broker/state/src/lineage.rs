//! The metadata history that this broker's logs belong to.

use std::sync::Arc;

use broker_controller_client::LineageFile;
use grpc::v1;

use super::Node;

impl Node {
    /// Returns the lineage of the log directories.
    pub fn lineage_file(&self) -> &Arc<LineageFile> {
        self.controllers
            .lineage(&self.dirs.host().disk, &self.settings.log_dirs)
    }

    /// Returns the lineage for a request. A broker without logs has nothing that another history could destroy.
    pub fn lineage(&self) -> v1::Lineage {
        let mut lineage = self.lineage_file().current();
        lineage.is_discarded |= !self.dirs.may_have_logs();
        lineage
    }

    /// Returns the lineage in the form that a controller of an earlier release checks.
    pub fn followed(&self) -> Option<v1::Followed> {
        let followed = self.lineage_file().followed()?;
        self.dirs.may_have_logs().then_some(followed)
    }
}
