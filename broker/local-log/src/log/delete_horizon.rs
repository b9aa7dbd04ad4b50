//! The `delete-horizon` file, which tells the next process when an idle log has tombstones to remove.
//!
//! ```text
//! first dirty offset, delete horizon in ms since 1970 or -1 for none
//! ```
//! The file is not synced. If it is missing, torn, or for another first dirty offset, one compaction pass finds the
//! horizon again.

use host::WallMs;
use ids::Offset;

use super::Log;
use super::cleaner_state::DeleteHorizon;
use crate::errors::LogFault;
use crate::files::{read_text, remove_if_exists, replace_unsynced};

const DELETE_HORIZON: &str = "delete-horizon";

impl Log {
    /// Reads the horizon that belongs to the current first dirty offset.
    pub(super) fn stored_delete_horizon(&self) -> DeleteHorizon {
        let text = read_text(&self.host, &self.dir.join(DELETE_HORIZON))
            .ok()
            .flatten();
        match text.as_deref().and_then(parse) {
            Some((offset, horizon)) if offset == self.cleaner_state.first_dirty_offset => horizon,
            _ => DeleteHorizon::Unknown,
        }
    }

    /// Writes the file. A failure only costs a pass after the next start.
    pub(super) fn store_delete_horizon(&self) {
        let millis = match self.cleaner_state.delete_horizon {
            DeleteHorizon::At(horizon) => horizon.0,
            DeleteHorizon::None => -1,
            DeleteHorizon::Unknown => return,
        };
        let text = format!("{} {millis}\n", self.cleaner_state.first_dirty_offset.0);
        drop(replace_unsynced(
            &*self.host.disk,
            &self.dir.join(DELETE_HORIZON),
            text.as_bytes(),
        ));
    }

    /// Removes the file, before a pass adds horizons that it does not have.
    pub(super) fn invalidate_delete_horizon(&self) -> Result<(), LogFault> {
        remove_if_exists(&*self.host.disk, &self.dir.join(DELETE_HORIZON))
    }
}

fn parse(text: &str) -> Option<(Offset, DeleteHorizon)> {
    let (offset, millis) = text.strip_suffix('\n')?.split_once(' ')?;
    let horizon = match millis.parse().ok()? {
        -1 => DeleteHorizon::None,
        millis => DeleteHorizon::At(WallMs(millis)),
    };
    Some((Offset(offset.parse().ok()?), horizon))
}
