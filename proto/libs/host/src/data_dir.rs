//! Keeps a node's data out of the directories of Apache Kafka.

use std::io;
use std::path::Path;

use crate::disk::Disk;

/// Files that Apache Kafka has in a log directory, and Millrace does not.
const KAFKA_FILES: [&str; 2] = ["bootstrap.checkpoint", "__cluster_metadata-0/partition.metadata"];

/// Checks a data directory that may have to be created.
///
/// # Errors
/// The new directory would be inside a log directory of Apache Kafka, which would then not start again.
pub fn check_new_data_dir(disk: &dyn Disk, path: &Path) -> io::Result<()> {
    // Creating the directory reports any error of these probes.
    let exists = |path: &Path| disk.exists(path).unwrap_or(false);
    if let Some(parent) = path.ancestors().find(|ancestor| exists(ancestor))
        && parent != path
        && KAFKA_FILES.iter().any(|name| exists(&parent.join(name)))
    {
        return Err(io::Error::other(format!(
            "{} is a log directory of Apache Kafka, which does not start with other data in it; choose a directory elsewhere",
            parent.display()
        )));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{SimDisk, replace_file};

    #[test]
    fn no_new_directory_may_be_inside_a_directory_of_kafka() {
        let disk = SimDisk::new();
        disk.create_dir_all(Path::new("/kafka/older")).unwrap();
        replace_file(&disk, Path::new("/kafka/bootstrap.checkpoint"), b"").unwrap();

        let error = check_new_data_dir(&disk, Path::new("/kafka/nodes/broker")).unwrap_err();

        assert!(
            error
                .to_string()
                .contains("/kafka is a log directory of Apache Kafka")
        );
        check_new_data_dir(&disk, Path::new("/kafka/older")).unwrap();
        check_new_data_dir(&disk, Path::new("/millrace/broker")).unwrap();
    }
}
