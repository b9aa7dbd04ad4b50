//! Appends lines to a log file. It is opened for each batch, so it can be rotated by renaming it.

use std::fs::{File, OpenOptions};
use std::io::{self, Write as _};
use std::os::unix::fs::{FileExt as _, OpenOptionsExt as _};
use std::path::Path;

/// Appends the lines durably. The file may also be a stream, such as `/dev/stdout`.
///
/// # Errors
/// I/O errors. Some of the lines may have been written.
pub fn append_lines(path: &Path, lines: &[String]) -> io::Result<()> {
    let mut file = OpenOptions::new()
        .append(true)
        .create(true)
        .mode(0o600)
        .open(path)?;
    let metadata = file.metadata()?;
    let mut terminated = lines.iter().map(|line| format!("{line}\n"));
    if !metadata.is_file() {
        // A pipe mixes long writes with those of other threads.
        return terminated.try_for_each(|line| file.write_all(line.as_bytes()));
    }
    if ends_in_partial_line(path, metadata.len()) {
        file.write_all(b"\n")?;
    }
    file.write_all(String::from_iter(terminated).as_bytes())?;
    file.sync_data()
}

/// A crash or a full disk can cut off a line, which must not spoil the next one.
fn ends_in_partial_line(path: &Path, size: u64) -> bool {
    let mut last = [0];
    size > 0
        && File::open(path)
            .and_then(|file| file.read_exact_at(&mut last, size - 1))
            .is_ok()
        && last != *b"\n"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn line_after_a_torn_one_starts_on_its_own() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("audit.log");
        std::fs::write(&path, "{\"tor").unwrap();
        append_lines(&path, &["a".to_owned()]).unwrap();
        append_lines(&path, &["b".to_owned()]).unwrap();
        assert_eq!(std::fs::read_to_string(path).unwrap(), "{\"tor\na\nb\n");
    }
}
