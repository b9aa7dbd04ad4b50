//! Remembers the highest IDs that this broker has read, in a file of each log directory. They show that the registry's topic has
//! lost records even if the metadata does not, as after a deletion of the topic.

use std::path::PathBuf;

use broker_partitions::dirs::DirIndex;
use broker_state::Node;
use parking_lot::Mutex;
use schema_registry::HighestIds;
use tracing::debug;

const FILE: &str = "schema-id-checkpoint";
const FILE_BYTES_MAX: u64 = 64 << 20;

/// The highest IDs of every state that this broker has had.
#[derive(Default)]
pub struct SeenIds {
    current: Mutex<HighestIds>,
    written: Mutex<HighestIds>,
    /// Held while the files are written.
    storing: Mutex<()>,
}

impl SeenIds {
    /// Returns the IDs.
    pub fn get(&self) -> HighestIds {
        self.current.lock().clone()
    }

    /// Returns true if no file has an ID yet.
    pub fn is_unwritten(&self) -> bool {
        *self.written.lock() == HighestIds::default()
    }

    /// Adds the IDs of a state.
    pub fn add(&self, ids: &HighestIds) {
        self.current.lock().raise_to(ids);
    }

    /// Adds the IDs in the files that can be read. It blocks.
    pub fn load(&self, node: &Node) {
        for path in paths(node) {
            let text = node.dirs.host().disk.read_file(&path, FILE_BYTES_MAX);
            if let Some(ids) = text.ok().as_deref().and_then(HighestIds::parse) {
                self.add(&ids);
            }
        }
        *self.written.lock() = self.get();
    }

    /// Writes the files if the IDs have changed. It blocks.
    pub fn store(&self, node: &Node) {
        let _turn = self.storing.lock();
        let ids = self.get();
        if *self.written.lock() == ids {
            return;
        }
        let text = ids.render();
        for path in paths(node) {
            // A failed or full directory misses the update, but another may have it.
            match host::replace_file(&*node.dirs.host().disk, &path, text.as_bytes()) {
                Ok(()) => *self.written.lock() = ids.clone(),
                Err(error) => debug!(path = %path.display(), %error, "cannot write the highest schema IDs"),
            }
        }
    }
}

fn paths(node: &Node) -> impl Iterator<Item = PathBuf> {
    let dirs = (0..node.dirs.count()).map(DirIndex);
    let online = dirs.filter(|dir| !node.dirs.is_offline(*dir));
    online.map(|dir| node.dirs.path(dir).join(FILE))
}
