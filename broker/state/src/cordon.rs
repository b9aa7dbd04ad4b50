//! Cordoned log directories, which receive no new replicas (R3.83).

use broker_partitions::dirs::DirIndex;
use config::cordoned_indexes;
use ids::DirectoryId;
use metadata::feature::RequiredLevel;
use metadata::image::Image;
use metadata::reassignment_keys::CORDONED_LOG_DIRS;
use metadata::record::ConfigResource;

use super::Node;

impl Node {
    /// Returns the directories whose cordon is in effect. Below its feature levels, the controller ignores a cordon.
    pub fn cordoned_dirs(&self, image: &Image) -> Vec<DirIndex> {
        let is_supported = RequiredLevel::FOR_DIRECTORY_CORDONS
            .iter()
            .all(|level| level.is_met(image));
        if is_supported || image.is_cordoned_dynamically(self.id) {
            self.configured_cordons(image)
        } else {
            Vec::new()
        }
    }

    /// Returns the cordoned directories from the dynamic override, or else from the config file. Paths no longer in
    /// `log.dirs` are ignored.
    fn configured_cordons(&self, image: &Image) -> Vec<DirIndex> {
        let configured = image
            .config(&ConfigResource::Broker(self.id), CORDONED_LOG_DIRS)
            .or(self.config.raw_value(CORDONED_LOG_DIRS));
        let names = configured.unwrap_or_default().split(',');
        let indexes = names.filter_map(|name| cordoned_indexes(name, &self.settings.log_dirs).ok());
        let mut dirs: Vec<DirIndex> = indexes.flatten().map(DirIndex).collect();
        dirs.sort_unstable();
        dirs.dedup();
        dirs
    }

    /// Returns the cordoned directories to report to the controller. The controller reads a `*` override itself.
    pub fn cordoned_dirs_to_report(&self, image: &Image) -> Vec<DirectoryId> {
        if image.is_cordoned_dynamically(self.id) {
            return Vec::new();
        }
        let dirs = self.configured_cordons(image).into_iter();
        dirs.map(|dir| self.dirs.id(dir)).collect()
    }
}
