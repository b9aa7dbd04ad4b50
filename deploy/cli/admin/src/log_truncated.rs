//! `millrace log truncated`: lists the files with truncated records in a broker's directories, without a broker.

use std::path::{Path, PathBuf};

use cli_io::error::CliError;
use cli_io::terminal::table::{format_bytes, table};
use cli_io::terminal::times::format_time;
use cli_io::terminal::{Style, escape_control, print, print_json, print_lines};
use host::{Disk as _, EntryKind, OsDisk};
use local_log::TruncatedFile;
use serde_json::json;

/// Prints the files in these directories and in the partition directories under them.
///
/// # Errors
/// Fails if a directory cannot be listed.
pub fn run(dirs: &[PathBuf], style: Style) -> Result<(), CliError> {
    let mut files = Vec::new();
    for dir in dirs {
        files.extend(find_files(dir)?);
    }
    if style == Style::Json {
        let to_json = |file: &TruncatedFile| {
            json!({
                "file": file.path.to_string_lossy(), "first_offset": file.first_offset.0,
                "truncated_at_ms": file.truncated_at.0, "bytes": file.size_bytes,
            })
        };
        print_json(&files.iter().map(to_json).collect::<Vec<_>>());
        return Ok(());
    }
    if files.is_empty() {
        print("no truncated records are kept here");
        return Ok(());
    }
    let row = |file: &TruncatedFile| {
        vec![
            format_time(file.truncated_at.0),
            file.first_offset.to_string(),
            format_bytes(file.size_bytes),
            escape_control(&file.path.to_string_lossy()),
        ]
    };
    let rows: Vec<_> = files.iter().map(row).collect();
    print_lines(table(&["TRUNCATED", "FIRST OFFSET", "SIZE", "FILE"], &rows));
    Ok(())
}

fn find_files(dir: &Path) -> Result<Vec<TruncatedFile>, CliError> {
    let list =
        |dir: &Path| TruncatedFile::list(&OsDisk, dir).map_err(|fault| CliError::Failed(fault.to_string()));
    let mut files = list(dir)?;
    let entries = OsDisk.list(dir).map_err(|error| CliError::at_path(dir, &error))?;
    let is_broker_file = |name: &str| name == "meta.properties" || name == "partition.metadata";
    if files.is_empty() && !entries.iter().any(|entry| is_broker_file(&entry.name)) {
        return Err(CliError::Failed(format!(
            "{} is neither a log directory nor a partition's directory; name one of the broker's log.dirs",
            escape_control(&dir.to_string_lossy())
        )));
    }
    // Other directories, such as lost+found, may be unreadable.
    let partitions = entries
        .iter()
        .filter(|entry| entry.kind != EntryKind::File && entry.name.contains('-'));
    for entry in partitions {
        files.extend(list(&dir.join(&entry.name))?);
    }
    Ok(files)
}
