//! The broker's report on its machine and its configuration.

use broker_partitions::dirs::DirIndex;
use broker_state::Node;
use config::keys;
use grpc::v1;
use metadata::image::Image;

/// Builds the report. It does not wait for a disk.
pub fn build(node: &Node, image: &Image) -> v1::NodeReport {
    let log_dir = |dir: DirIndex| {
        let strays = node.dirs.stray_logs(dir);
        v1::NodeLogDir {
            id: node.dirs.id(dir).to_string(),
            path: node.dirs.path(dir).display().to_string(),
            stray_logs: strays.count,
            stray_log_bytes: strays.bytes,
        }
    };
    let tls = node.health.tls_configs.get().map_or(&[][..], Vec::as_slice);
    v1::NodeReport {
        log_dirs: (0..node.dirs.count()).map(DirIndex).map(log_dir).collect(),
        is_ephemeral: node.config.get(keys::LOG_DIRS_EPHEMERAL),
        ..server::node_report::node_report(node.super_users.config(), image, tls, node.clock.wall())
    }
}
