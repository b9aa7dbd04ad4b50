//! What lies in a partition's directory, and what an earlier process was in the middle of (L-18).

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use super::replacement;
use crate::errors::LogFault;
use crate::files::{CLEANED, DELETED, LogHost, file_name, parse_file_name, remove_if_there};
use crate::joints::JOINT;
use crate::segment::FileSizes;
use crate::segment::seals::{self, SEALS, Seals};
use ids::Offset;

/// What a partition's directory holds, once it is tidy.
pub(super) struct Listing {
    pub segments: BTreeMap<Offset, (FileSizes, Indexes)>,
    pub snapshots: Vec<Offset>,
    /// Segments before which something is missing if there is a gap.
    pub joints: BTreeSet<Offset>,
    /// Files that are not what their names say, as they are called now.
    pub set_aside: Vec<PathBuf>,
    /// There is a `txnindex-checkpoint`.
    has_seals: bool,
}

impl Listing {
    pub(super) fn seals(&self, host: &LogHost, dir: &Path) -> Result<Seals, LogFault> {
        match self.has_seals {
            true => seals::read(host, dir),
            false => Ok(Seals::new()),
        }
    }
}

/// Whether a segment's offset index exists (L-10).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Indexes {
    Present,
    Missing,
}

/// Finishes, or removes, what an earlier process was in the middle of (L-18).
pub(super) fn list_and_tidy(host: &LogHost, dir: &Path) -> Result<Listing, LogFault> {
    let mut listing = Listing {
        segments: BTreeMap::new(),
        snapshots: Vec::new(),
        joints: BTreeSet::new(),
        set_aside: Vec::new(),
        has_seals: false,
    };
    let mut by_suffix: BTreeMap<(Offset, &str), u64> = BTreeMap::new();
    let list = || host.disk.list(dir).map_err(LogFault::io("list", dir));
    let mut entries = list()?;
    if let Some(set_aside) = replacement::settle(host, dir, &entries)? {
        listing.set_aside = set_aside;
        entries = list()?;
    }
    for entry in &entries {
        let name = entry.name.as_str();
        listing.has_seals |= name == SEALS;
        if let Some(base) = parse_file_name(name, JOINT) {
            listing.joints.insert(base);
        } else if [DELETED, CLEANED, ".tmp"]
            .iter()
            .any(|suffix| name.ends_with(suffix))
        {
            remove_if_there(&*host.disk, &dir.join(name))?;
        }
        for suffix in [".log", ".index", ".timeindex", ".txnindex"] {
            if let Some(base) = parse_file_name(name, suffix) {
                by_suffix.insert((base, suffix), entry.size_bytes);
            }
        }
        listing.snapshots.extend(parse_file_name(name, ".snapshot"));
    }
    for (base, suffix) in by_suffix.keys() {
        let size = |suffix| by_suffix.get(&(*base, suffix)).copied();
        let Some(log) = size(".log") else {
            remove_if_there(&*host.disk, &dir.join(file_name(*base, suffix)))?;
            continue;
        };
        let log = u32::try_from(log).map_err(|_| LogFault::Damaged {
            path: dir.join(file_name(*base, ".log")),
            position: u64::from(u32::MAX),
            what: "a segment of 4 GiB or more".to_owned(),
        })?;
        let (index, time_index) = (size(".index"), size(".timeindex"));
        let whole = |size: Option<u64>, entry| size.is_some_and(|size| size % entry == 0);
        let indexes = match whole(index, 8) && whole(time_index, 12) {
            true => Indexes::Present,
            false => Indexes::Missing,
        };
        let sizes = FileSizes {
            log,
            index: index.unwrap_or(0),
            time_index: time_index.unwrap_or(0),
            aborted: size(".txnindex").unwrap_or(0),
        };
        listing.segments.insert(*base, (sizes, indexes));
    }
    Ok(listing)
}
