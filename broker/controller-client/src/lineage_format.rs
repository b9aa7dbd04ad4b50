//! The two files in each log directory that record which metadata history its logs belong to.
//!
//! `metadata.lineage` has the position in that history. An operator may delete it to accept a rollback. `metadata.epochs`
//! repeats the position and adds the recent terms and the highest counters, which the controller needs in that case too.

use std::path::Path;

use grpc::v1;
use host::Disk;
use ids::properties::{parse_properties, render_property};

/// The name of the file that an operator may delete.
pub const LINEAGE_FILE: &str = "metadata.lineage";
/// The name of the file that must stay.
pub const EPOCHS_FILE: &str = "metadata.epochs";
const FILE_BYTES_MAX: u64 = 16 * 1024;

/// Returns the name and the text of each file, in the order in which to write them.
pub fn render(lineage: &v1::Lineage) -> [(&'static str, String); 2] {
    let followed = lineage.followed.clone().unwrap_or_default();
    let mut position: Vec<_> = followed
        .founding
        .into_iter()
        .map(|id| ("founding.id", id))
        .collect();
    position.push(("next.offset", followed.end.to_string()));
    position.push(("last.term", followed.last_term.to_string()));
    let terms = lineage
        .terms
        .iter()
        .map(|term| format!("{}/{}/{}", term.term, term.offset, term.id));
    let details = [
        ("terms", terms.collect::<Vec<_>>().join(",")),
        ("seen.offset", lineage.seen_offset.to_string()),
        ("seen.term", lineage.seen_term.to_string()),
        ("seen.producer.id", lineage.seen_producer_id.to_string()),
        ("seen.leader.epoch", lineage.seen_leader_epoch.to_string()),
        ("seen.partition.epoch", lineage.seen_partition_epoch.to_string()),
    ];
    let text = |pairs: &[(&str, String)]| {
        let lines = pairs
            .iter()
            .map(|(key, value)| render_property(key, value) + "\n");
        lines.chain(["version=1\n".to_owned()]).collect()
    };
    // In the other order, a crash between the two writes would look like the deletion of the lineage file.
    [
        (LINEAGE_FILE, text(&position)),
        (EPOCHS_FILE, text(&[&position[..], &details].concat())),
    ]
}

/// Reads the lineage of a log directory. Returns `None` if both files are missing or corrupt.
pub fn read(disk: &dyn Disk, dir: &Path) -> Option<v1::Lineage> {
    let followed =
        Properties::read(disk, &dir.join(LINEAGE_FILE)).and_then(|properties| properties.followed());
    let Some(mut lineage) =
        Properties::read(disk, &dir.join(EPOCHS_FILE)).and_then(|properties| properties.lineage())
    else {
        return followed.map(Into::into);
    };
    // A damaged file is no decision of an operator.
    lineage.is_discarded = disk
        .read_file(&dir.join(LINEAGE_FILE), FILE_BYTES_MAX)
        .is_err_and(|error| error.kind() == std::io::ErrorKind::NotFound);
    if followed.is_some() && followed != lineage.followed {
        // An earlier release has run since, or the broker crashed between the two writes.
        lineage.followed = followed;
        lineage.terms = Vec::new();
    }
    Some(lineage)
}

struct Properties(Vec<(String, String)>);

impl Properties {
    fn read(disk: &dyn Disk, path: &Path) -> Option<Properties> {
        let bytes = disk.read_file(path, FILE_BYTES_MAX).ok()?;
        let properties = Properties(parse_properties(std::str::from_utf8(&bytes).ok()?).ok()?);
        // The version is the last line, so the file is truncated if it is missing.
        (properties.get("version") == Some(1)).then_some(properties)
    }

    fn get<T: std::str::FromStr>(&self, key: &str) -> Option<T> {
        self.0.iter().find(|(name, _)| name == key)?.1.parse().ok()
    }

    fn followed(&self) -> Option<v1::Followed> {
        Some(v1::Followed {
            founding: self.get("founding.id"),
            end: self.get("next.offset")?,
            last_term: self.get("last.term")?,
        })
    }

    fn lineage(&self) -> Option<v1::Lineage> {
        let terms: String = self.get("terms")?;
        Some(v1::Lineage {
            followed: Some(self.followed()?),
            terms: terms
                .split_terminator(',')
                .map(parse_term)
                .collect::<Option<_>>()?,
            seen_offset: self.get("seen.offset")?,
            seen_term: self.get("seen.term")?,
            seen_producer_id: self.get("seen.producer.id")?,
            seen_leader_epoch: self.get("seen.leader.epoch")?,
            seen_partition_epoch: self.get("seen.partition.epoch")?,
            is_discarded: false,
        })
    }
}

fn parse_term(text: &str) -> Option<v1::TermStart> {
    let mut parts = text.splitn(3, '/');
    Some(v1::TermStart {
        term: parts.next()?.parse().ok()?,
        offset: parts.next()?.parse().ok()?,
        id: parts.next()?.parse().ok()?,
    })
}

#[cfg(test)]
mod tests {
    use host::{OsDisk, replace_file};

    use super::*;

    fn stored() -> (tempfile::TempDir, v1::Lineage) {
        let lineage = v1::Lineage {
            followed: Some(v1::Followed {
                founding: Some("here".into()),
                end: 42,
                last_term: 3,
            }),
            terms: vec![
                parse_term("1/0/-5").unwrap(),
                parse_term("3/17/1800000000000").unwrap(),
            ],
            seen_offset: 42,
            seen_term: 3,
            seen_producer_id: 7_000,
            seen_leader_epoch: 9,
            seen_partition_epoch: 12,
            is_discarded: false,
        };
        let dir = tempfile::tempdir().unwrap();
        for (name, text) in render(&lineage) {
            replace_file(&OsDisk, &dir.path().join(name), text.as_bytes()).unwrap();
        }
        (dir, lineage)
    }

    #[test]
    fn deleting_the_lineage_file_keeps_the_counters() {
        let (dir, lineage) = stored();
        assert_eq!(read(&OsDisk, dir.path()), Some(lineage.clone()));

        std::fs::remove_file(dir.path().join(LINEAGE_FILE)).unwrap();

        let is_discarded = true;
        assert_eq!(
            read(&OsDisk, dir.path()),
            Some(v1::Lineage {
                is_discarded,
                ..lineage
            })
        );
    }

    #[test]
    fn either_file_may_be_truncated_anywhere_without_losing_the_position() {
        for (name, text) in render(&stored().1) {
            let (dir, lineage) = stored();
            for length in 0..text.len() {
                std::fs::write(dir.path().join(name), &text[..length]).unwrap();
                let found = read(&OsDisk, dir.path()).unwrap();
                assert_eq!(
                    (found.followed, found.is_discarded),
                    (lineage.followed.clone(), false),
                    "{name} {length}"
                );
            }
        }
    }

    #[test]
    fn the_position_that_an_earlier_release_wrote_since_replaces_the_terms() {
        let (dir, _) = stored();
        let text = "founding.id=here\nnext.offset=90\nlast.term=4\nversion=1\n";
        std::fs::write(dir.path().join(LINEAGE_FILE), text).unwrap();

        let found = read(&OsDisk, dir.path()).unwrap();

        assert_eq!(
            (
                found.followed.unwrap().end,
                found.terms.len(),
                found.seen_producer_id
            ),
            (90, 0, 7_000)
        );
    }
}
