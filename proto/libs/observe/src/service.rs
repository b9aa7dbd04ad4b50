//! A node as a service of its machine: it notices that its data disk is gone, and reports its start to systemd.
//!
//! Only a file on another disk can tell a first start from one without the data disk. The node would otherwise bootstrap an empty
//! cluster, or copy its replicas to the root disk.

use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use host::{Disk, OsDisk};
use tracing::warn;

/// Names the folder in which each node lists the data directories that it has used.
const RECORD_DIR_VARIABLE: &str = "MILLRACE_DATA_DIRS_RECORD";
const RECORD_BYTES_MAX: u64 = 1 << 20;

/// Checks that the node still has the data directories of its last start.
///
/// # Errors
/// A message that names the directory and the next step.
pub fn check_data_dirs(role: &str, dirs: &[PathBuf]) -> Result<(), String> {
    let is_temporary = |dir: &&PathBuf| dir.starts_with("/tmp") || dir.starts_with("/var/tmp");
    if host::env_var("MILLRACE_SUPERVISOR").as_deref() == Some("systemd")
        && let Some(dir) = dirs.iter().find(is_temporary)
    {
        warn!(directory = %dir.display(),
            "the system deletes files in this directory, at the latest when it boots; move the data, and change log.dirs");
    }
    record_path(role).map_or(Ok(()), |record| check_against(&OsDisk, &record, dirs))
}

/// Records the data directories, and tells systemd that the node has started. The node need not have reached any other yet.
pub fn report_started(role: &str, dirs: &[PathBuf]) {
    if let Some(record) = record_path(role)
        && let Err(error) = write_record(&OsDisk, &record, dirs)
    {
        warn!(file = %record.display(), %error, "cannot list the data directories, so a start would not miss them");
    }
    if let Err(error) = host::systemd::notify_ready() {
        warn!(%error, "cannot report the start to systemd");
    }
}

fn record_path(role: &str) -> Option<PathBuf> {
    host::env_var(RECORD_DIR_VARIABLE).map(|dir| Path::new(&dir).join(role))
}

fn check_against(disk: &dyn Disk, record: &Path, dirs: &[PathBuf]) -> Result<(), String> {
    let text = match disk.read_file(record, RECORD_BYTES_MAX) {
        Ok(bytes) => String::from_utf8_lossy(&bytes).into_owned(),
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(()),
        Err(error) => return Err(format!("{RECORD_DIR_VARIABLE}: {}: {error}", record.display())),
    };
    let was_used = |dir: &&PathBuf| text.lines().any(|line| Path::new(line) == *dir);
    let empty = Vec::from_iter(dirs.iter().filter(|dir| is_empty(disk, dir)));
    // A node without any data may have a mistyped path.
    let lost = if empty.len() == dirs.len() {
        empty.first().copied()
    } else {
        empty.into_iter().find(was_used)
    };
    let Some(dir) = lost else {
        return Ok(());
    };
    Err(format!(
        "waiting for the data directory {}, which is missing or empty although this node has run before; mount its disk, or correct \
         its path. If the disk was replaced, run `millrace cluster apply DIR --replace HOST`, or delete {}",
        dir.display(),
        record.display()
    ))
}

/// The node's own checks report a directory that cannot be read.
fn is_empty(disk: &dyn Disk, dir: &Path) -> bool {
    match disk.list(dir) {
        Ok(entries) => entries.iter().all(|entry| entry.name == "lost+found"),
        Err(error) => error.kind() == ErrorKind::NotFound,
    }
}

fn write_record(disk: &dyn Disk, record: &Path, dirs: &[PathBuf]) -> io::Result<()> {
    let mut text = String::new();
    for dir in dirs {
        text += &dir.to_string_lossy();
        text.push('\n');
    }
    if disk
        .read_file(record, RECORD_BYTES_MAX)
        .is_ok_and(|stored| stored == text.as_bytes())
    {
        return Ok(());
    }
    // After a power loss, the record must not name a directory that had not reached the disk.
    for dir in dirs.iter().flat_map(|dir| dir.ancestors().take(2)) {
        disk.sync_dir(dir)?;
    }
    host::replace_file(disk, record, text.as_bytes())
}

#[cfg(test)]
mod tests {
    use host::{SimDisk, replace_file};

    use super::*;

    const RECORD: &str = "/mnt/broker";

    /// Returns the disk of a node that has run with `/mnt/a` and `/mnt/b`, of which only these still have data.
    fn disk_with(intact: &[&str]) -> SimDisk {
        let disk = SimDisk::new();
        disk.create_dir_all(Path::new("/mnt/a")).unwrap();
        disk.create_dir_all(Path::new("/mnt/b/lost+found")).unwrap();
        write_record(&disk, Path::new(RECORD), &["/mnt/a".into(), "/mnt/b".into()]).unwrap();
        for dir in intact {
            replace_file(&disk, &Path::new(dir).join("meta.properties"), b"").unwrap();
        }
        disk
    }

    fn check(disk: &SimDisk, dirs: &[&str]) -> Result<(), String> {
        check_against(
            disk,
            Path::new(RECORD),
            &Vec::from_iter(dirs.iter().map(PathBuf::from)),
        )
    }

    #[test]
    fn a_node_waits_for_each_directory_that_it_has_used() {
        let error = check(&disk_with(&["/mnt/a"]), &["/mnt/a", "/mnt/b"]).unwrap_err();

        assert!(
            error.starts_with("waiting for the data directory /mnt/b,"),
            "{error}"
        );
    }

    #[test]
    fn a_node_that_has_run_does_not_start_without_any_data() {
        assert!(check(&disk_with(&["/mnt/a", "/mnt/b"]), &["/mnt/typo"]).is_err());
    }

    #[test]
    fn a_first_start_and_a_change_of_the_list_need_no_step() {
        assert_eq!(check(&SimDisk::new(), &["/mnt/a"]), Ok(()));
        assert_eq!(check(&disk_with(&["/mnt/a"]), &["/mnt/a", "/mnt/new"]), Ok(()));
    }
}
