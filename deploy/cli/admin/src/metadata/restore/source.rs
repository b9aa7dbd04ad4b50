//! Loads the backup to restore.

use std::path::Path;

use cli_io::error::CliError;
use grpc::backup::Backup;
use host::PathKind;
use metadata::image::Image;

use crate::metadata::backup_file::{BackupSummary, is_standard_stream, list_backups, read_backup};

/// Returns the verified backup and its image.
///
/// # Errors
/// Fails if the file is not a backup that this release can replay.
pub fn load(path: &Path) -> Result<(Backup, Image), CliError> {
    let name = if is_standard_stream(path) {
        "standard input".to_owned()
    } else if host::path_kind(path).is_ok_and(|kind| kind == PathKind::Directory) {
        return Err(CliError::Usage(describe_directory(path)));
    } else {
        path.display().to_string()
    };
    let unusable = |reason: String| CliError::Failed(format!("{name}: {reason}"));
    let backup = read_backup(path).map_err(unusable)?;
    let image = backup.image().map_err(|error| unusable(error.to_string()))?;
    Ok((backup, image))
}

/// Lists the backups for the operator to choose from. The newest may be of the empty cluster that is to be replaced.
fn describe_directory(dir: &Path) -> Vec<String> {
    let mut lines = vec![format!(
        "{} is a directory; name one of its backups",
        dir.display()
    )];
    for path in list_backups(dir).unwrap_or_default() {
        let description = read_backup(&path).map(|backup| {
            let summary = BackupSummary::new(&backup, backup.image().ok().as_ref());
            format!("{}: {}", summary.origin(), summary.contents())
        });
        lines.push(format!(
            "{}: {}",
            path.display(),
            description.unwrap_or_else(|reason| reason)
        ));
    }
    lines
}
