//! Chooses and checks the log directories of a container. Each node has a subdirectory in them.

use std::path::{Path, PathBuf};

use cli_io::error::CliError;
use cli_io::terminal::eprint;
use config::Role;
use host::{Disk as _, OsDisk};

/// The default log directories of the images, each after the top directory at which its volume may be mounted.
const DEFAULT_DIRS: [(&str, &str); 4] = [
    ("/bitnami", "/bitnami/kafka/data"),
    ("/tmp/kafka-logs", "/tmp/kafka-logs"),
    ("/tmp/kraft-combined-logs", "/tmp/kraft-combined-logs"),
    ("/var/lib/kafka", DATA_DIR),
];
const DATA_DIR: &str = "/var/lib/kafka/data";

/// The mount points of this container, without its root.
pub struct Mounts(Vec<PathBuf>);

impl Mounts {
    /// Returns none if `/proc` is not available.
    pub fn read() -> Self {
        Self::parse(&host::read_config_file(Path::new("/proc/self/mounts")).unwrap_or_default())
    }

    fn parse(text: &str) -> Self {
        let points = text.lines().filter_map(|line| line.split(' ').nth(1));
        Self(points.filter(|point| *point != "/").map(PathBuf::from).collect())
    }

    /// Prefers a default directory that has data, and then one that is on a volume.
    pub fn default_data_dir(&self) -> &'static str {
        let with_data = DEFAULT_DIRS.into_iter().find(|(_, dir)| has_data(dir));
        let on_volume = DEFAULT_DIRS
            .into_iter()
            .find(|(top, dir)| self.is_on_volume(dir, top));
        with_data.or(on_volume).map_or(DATA_DIR, |(_, dir)| dir)
    }

    fn is_on_volume(&self, dir: &str, top: &str) -> bool {
        self.0
            .iter()
            .any(|point| point.starts_with(top) && Path::new(dir).starts_with(point))
    }

    /// Prints where the data is, and whether it outlives the container.
    pub fn report(&self, dirs: &[String]) {
        for dir in dirs {
            if self.is_on_volume(dir, "/") {
                eprint(&format!("note: the data is in {dir}"));
            } else {
                eprint(&format!(
                    "note: the data is in {dir}, which is not on a volume and is removed with a container"
                ));
            }
        }
    }
}

/// Checks the directories, and changes nothing.
///
/// # Errors
/// A directory has Kafka's data, or the controller would not find its own.
pub fn check(dirs: &[String], controller_dir: Option<&Path>) -> Result<(), CliError> {
    for dir in dirs {
        // Every release of Kafka has this file in the directory itself.
        let is_of_kafka = OsDisk
            .exists(&Path::new(dir).join("meta.properties"))
            .map_err(|error| {
                CliError::usage(format!(
                    "{dir}: {error}; let the container's user read and write it"
                ))
            })?;
        if is_of_kafka {
            return Err(CliError::usage(format!(
                "{dir} has the data of Apache Kafka, which Millrace neither reads nor changes; mount an empty volume there, \
                 and copy the topics with `millrace mirror` if you need them"
            )));
        }
        if has_node(dir, Role::Controller)
            && controller_dir.is_some_and(|own| own.parent() != Some(Path::new(dir)))
        {
            return Err(CliError::usage(format!(
                "{dir} has the metadata log, but the controller would start a new one elsewhere; list that directory first \
                 in log.dirs, or set metadata.log.dir to it"
            )));
        }
    }
    Ok(())
}

/// Returns true if a node has used the directory.
pub fn has_data(dir: &str) -> bool {
    has_node(dir, Role::Controller) || has_node(dir, Role::Broker)
}

/// A directory that cannot be read counts as unused. If it is chosen, [`check`] reports the error.
fn has_node(dir: &str, role: Role) -> bool {
    let file = Path::new(dir).join(role.name()).join("meta.properties");
    OsDisk.exists(&file).unwrap_or(false)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_data_goes_to_the_volume_that_is_mounted() {
        for (point, dir) in [
            ("/bitnami", "/bitnami/kafka/data"),
            ("/bitnami/kafka/data", "/bitnami/kafka/data"),
            ("/bitnami/kafka/config", DATA_DIR),
            ("/tmp/kafka-logs", "/tmp/kafka-logs"),
            ("/tmp", DATA_DIR),
        ] {
            let mounts = Mounts::parse(&format!(
                "overlay / overlay rw 0 0\n/dev/vda {point} ext4 rw 0 0\n"
            ));
            assert_eq!(mounts.default_data_dir(), dir, "{point}");
        }
    }

    #[test]
    fn the_controller_must_keep_its_directory() {
        let root = tempfile::tempdir().unwrap();
        let used = root.path().join("used/controller");
        OsDisk.create_dir_all(&used).unwrap();
        host::replace_file(&OsDisk, &used.join("meta.properties"), b"").unwrap();
        let dirs = ["new", "used"].map(|name| root.path().join(name).display().to_string());

        check(&dirs, Some(&used)).unwrap();
        let error = check(&dirs, Some(&root.path().join("new/controller"))).unwrap_err();

        assert!(error.to_string().contains("list that directory first"), "{error}");
    }
}
