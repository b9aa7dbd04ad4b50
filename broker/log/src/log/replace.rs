//! Putting cleaned segments in the place of the old ones (L-42).
//!
//! Readers change over at one moment, to files that are open. The names follow in the order that is drawn in
//! `recovery/replacement.rs`, which Kafka has too: wherever that stops, a start finds either log. Must not: wait for the
//! disk; freeing the room of a large file is left to whoever cleans.

use std::path::PathBuf;
use std::sync::Arc;

use super::{Log, Names, Rename};
use crate::cleaner::{Replacement, Source};
use crate::errors::{CleaningStop, LogFault};
use crate::files::{CLEANED, DELETED, LogHost, SWAP, file_name, remove_if_there, with_ending};
use crate::joints::JOINT;
use crate::segment::Segment;

/// The files of segments that were replaced.
#[derive(Debug)]
#[must_use = "they take their room until they are removed"]
pub struct Replaced {
    host: LogHost,
    dir: PathBuf,
    paths: Vec<PathBuf>,
}

impl Replaced {
    /// Makes the new names durable and removes the old files; readers that have one open go on. Blocks as long as the disk
    /// takes; may run on any thread.
    ///
    /// # Errors
    /// Faults of the disk. What stays goes at the next start.
    pub fn remove(self) -> Result<(), LogFault> {
        let disk = &*self.host.disk;
        disk.sync_dir(&self.dir)
            .map_err(LogFault::io("sync", &self.dir))?;
        self.paths.iter().try_for_each(|path| remove_if_there(disk, path))
    }
}

impl Log {
    /// Takes what a cleaning has written. What is left of `replacement` is for whoever cleans to drop.
    ///
    /// # Errors
    /// `CalledOff` if the log is not the one that was cleaned any more. After a fault of the disk it may have the new segments
    /// already, and gives them their names when it can.
    pub fn replace(&mut self, replacement: &mut Replacement) -> Result<Replaced, CleaningStop> {
        if !self.cleanliness.wants(&replacement.wanted) {
            return Err(CleaningStop::CalledOff);
        }
        let Replacement { old, new, files, .. } = replacement;
        let first = self
            .segments
            .partition_point(|segment| segment.base < old[0].segment.base);
        let places = first..first + old.len();
        let is_there = |(held, old): (&Arc<Segment>, &Source)| Arc::ptr_eq(held, &old.segment);
        assert!(
            self.segments[places.clone()].iter().zip(&*old).all(is_there),
            "what is being cleaned stays until it is replaced"
        );
        // They are durable. A note that could not be removed then would pass the gaps off for lost records.
        for source in &*old {
            remove_if_there(&*self.host.disk, &self.dir.join(file_name(source.end, JOINT)))?;
        }
        files.claim();
        self.segments.splice(places, new.iter().cloned());
        self.publish_now();
        old.iter().for_each(|source| source.segment.retire());
        let paths = self.owe_renames(old, new);
        self.settle_renames()?;
        self.seal_aborted()?;
        new.iter().for_each(|segment| segment.release());
        Ok(Replaced {
            host: self.host.clone(),
            dir: self.dir.clone(),
            paths,
        })
    }

    /// Returns what the old files will be called.
    fn owe_renames(&mut self, old: &[Source], new: &[Arc<Segment>]) -> Vec<PathBuf> {
        let files = |segment: &Arc<Segment>| Segment::paths(&self.dir, segment.base);
        let rename = |path: PathBuf, from: &str, to: &str| Rename {
            from: with_ending(&path, from),
            to: with_ending(&path, to),
        };
        // The producers at the first offset are still what they were; the others belong to no segment any more.
        let snapshots = old[1..]
            .iter()
            .map(|source| self.dir.join(file_name(source.segment.base, ".snapshot")));
        let gone: Vec<PathBuf> = old
            .iter()
            .flat_map(|source| files(&source.segment))
            .chain(snapshots)
            .collect();
        #[allow(unused_mut, reason = "only a planted fault changes the order")]
        let mut steps: [Vec<Rename>; 3] = [
            new.iter()
                .rev()
                .flat_map(files)
                .map(|path| rename(path, CLEANED, SWAP))
                .collect(),
            gone.iter()
                .map(|path| rename(path.clone(), "", DELETED))
                .collect(),
            new.iter()
                .flat_map(files)
                .map(|path| rename(path, SWAP, ""))
                .collect(),
        ];
        #[cfg(feature = "mutants")]
        if crate::mutants::old_segments_go_first() {
            steps.swap(0, 1);
        }
        self.renames.extend(steps.into_iter().flatten());
        gone.iter().map(|path| with_ending(path, DELETED)).collect()
    }

    /// Gives files the names that they are owed. Comes before anything else is done to older segments, and before their handles
    /// are given back: until then they cannot be opened again.
    pub(super) fn settle_renames(&mut self) -> Result<(), LogFault> {
        while let Some(Rename { from, to }) = self.renames.front() {
            self.unsynced.names = Names::Changed;
            match self.host.disk.rename(from, to) {
                // Not every segment has aborted transactions, or a snapshot. Without records there is no segment.
                Err(e) if e.kind() == std::io::ErrorKind::NotFound && !is_of_records(from) => {}
                renamed => renamed.map_err(LogFault::io("rename", from))?,
            }
            self.renames.pop_front();
        }
        self.renames.shrink_to_fit();
        Ok(())
    }
}

fn is_of_records(path: &std::path::Path) -> bool {
    let name = path.file_name().and_then(|name| name.to_str());
    name.is_some_and(|name| name.split('.').nth(1) == Some("log"))
}
