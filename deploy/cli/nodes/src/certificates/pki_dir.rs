//! The directory of a CA and the certificates that it has issued.
//!
//! ```text
//! DIR/
//!   authority/         authority.pem is the CA; next.pem is its successor during a rotation
//!   broker-1/          keystore.pem, truststore.pem, tls.properties: all that a node needs
//!   orders/            keystore.pem, truststore.pem, client.properties: all that a client needs
//! ```
//!
//! These files are the only state. Keys are created on request, and [`PkiDir::sync_derived_files`] derives everything
//! else from them, so an interrupted command can be run again to finish.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::time::Duration;

use cli_io::error::CliError;
use cli_io::terminal::shell_path;
use host::{
    Disk, Entropy, EntryKind, LockGuard, OsDisk, OsEntropy, WallMs, replace_file, replace_private_file,
};
use ids::properties::parse_properties;

use super::ca::CertificateAuthority;
use super::certificate::{CertificateInfo, format_date};
use super::properties;
use super::san::SubjectAltName;
use super::subject::{CA_DIR, Subject};

/// Far larger than any certificate chain.
const FILE_BYTES_MAX: u64 = 1 << 20;

const CA_FILE: &str = "authority.pem";
const NEXT_CA_FILE: &str = "next.pem";

/// A node or a client with its certificate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct IssuedCertificate {
    pub subject: Subject,
    pub certificate: CertificateInfo,
    /// The path of the folder on the host that uses it.
    pub install_dir: PathBuf,
}

/// The derived files that were rewritten.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct SyncChanges {
    /// Subjects whose truststore changed.
    pub truststores: Vec<Subject>,
    /// Subjects whose properties file changed.
    pub properties: Vec<Subject>,
}

/// The contents of the directory. Only one command at a time may change it.
#[derive(Debug)]
pub struct PkiDir {
    dir: PathBuf,
    /// The CA that signs until a rotation starts using the next one.
    pub ca: CertificateAuthority,
    /// The successor CA during a rotation.
    pub next_ca: Option<CertificateAuthority>,
    /// Sorted with nodes before clients.
    pub issued: Vec<IssuedCertificate>,
    /// Without the lock, changes stay in memory.
    lock: Option<LockGuard>,
}

impl PkiDir {
    /// Reads the directory without locking it. Changes are then not written, as a dry run needs.
    ///
    /// # Errors
    /// Fails if it has no CA or a file is invalid.
    pub fn open_read_only(dir: &Path) -> Result<Self, CliError> {
        let dir = absolute(dir)?;
        let read = |name: &str| -> Result<Option<CertificateAuthority>, CliError> {
            let path = dir.join(CA_DIR).join(name);
            let Some(text) = read_optional(&path)? else {
                return Ok(None);
            };
            let ca =
                CertificateAuthority::from_pem(&text).map_err(|reason| corrupt_file_error(&path, &reason))?;
            Ok(Some(ca))
        };
        let Some(ca) = read(CA_FILE)? else {
            let line = format!(
                "{}: no CA found in this directory; create one with `millrace certificates create`",
                dir.display()
            );
            return Err(CliError::usage(line));
        };
        let next = read(NEXT_CA_FILE)?;
        let mut issued = Vec::new();
        let entries = OsDisk
            .list(&dir)
            .map_err(|error| CliError::at_path(&dir, &error))?;
        for entry in entries.iter().filter(|entry| entry.kind == EntryKind::Directory) {
            // Folders with other names do not belong to this tool.
            if let Ok(subject) = entry.name.parse::<Subject>() {
                issued.extend(read_issued(&dir, subject)?);
            }
        }
        issued.sort_by(|item, other| item.subject.cmp(&other.subject));
        Ok(Self {
            dir,
            ca,
            next_ca: next,
            issued,
            lock: None,
        })
    }

    /// Locks and reads the directory.
    ///
    /// # Errors
    /// Same as [`Self::open_read_only`]. Also fails if another command holds the lock.
    pub fn open(dir: &Path) -> Result<Self, CliError> {
        // Check first, so that no lock file is created in a directory without a CA.
        Self::open_read_only(dir)?;
        let lock = lock_dir(&absolute(dir)?)?;
        let mut pki = Self::open_read_only(dir)?;
        pki.lock = Some(lock);
        Ok(pki)
    }

    /// Returns true if the directory has a CA.
    ///
    /// # Errors
    /// I/O errors.
    pub fn has_ca(dir: &Path) -> Result<bool, CliError> {
        let path = dir.join(CA_DIR).join(CA_FILE);
        OsDisk
            .exists(&path)
            .map_err(|error| CliError::at_path(&path, &error))
    }

    /// Creates a CA if there is none, then calls [`Self::open`].
    ///
    /// # Errors
    /// Same as [`Self::open`]. Also fails if the CA cannot be created.
    pub fn open_or_create(dir: &Path, now: WallMs, validity: Duration) -> Result<Self, CliError> {
        let dir = absolute(dir)?;
        if !Self::has_ca(&dir)? {
            make_dir(&dir.join(CA_DIR))?;
            let _lock = lock_dir(&dir)?;
            // Another command may have created the CA in the meantime.
            if !Self::has_ca(&dir)? {
                write_ca(&dir, CA_FILE, &generate_ca(now, validity)?)?;
            }
        }
        Self::open(&dir)
    }

    /// Like [`Self::open_or_create`], but writes nothing.
    ///
    /// # Errors
    /// A file is invalid.
    pub fn preview(dir: &Path, now: WallMs, validity: Duration) -> Result<Self, CliError> {
        if Self::has_ca(dir)? {
            return Self::open_read_only(dir);
        }
        Ok(Self {
            dir: absolute(dir)?,
            ca: generate_ca(now, validity)?,
            next_ca: None,
            issued: Vec::new(),
            lock: None,
        })
    }

    /// Returns true if changes are written.
    pub const fn is_writable(&self) -> bool {
        self.lock.is_some()
    }

    /// Returns the absolute path of the directory.
    pub fn dir(&self) -> &Path {
        &self.dir
    }

    /// Returns the certificate of a subject.
    pub fn find(&self, subject: &Subject) -> Option<&IssuedCertificate> {
        self.issued.iter().find(|issued| issued.subject == *subject)
    }

    /// Returns true if the next CA signed the certificate.
    pub fn is_signed_by_next_ca(&self, certificate: &CertificateInfo) -> bool {
        let next = self.next_ca.as_ref();
        next.is_some_and(|next| next.certificate.subject == certificate.issuer)
    }

    /// Returns true if a CA in this directory signed the certificate.
    pub fn has_signed(&self, certificate: &CertificateInfo) -> bool {
        certificate.issuer == self.ca.certificate.subject || self.is_signed_by_next_ca(certificate)
    }

    /// Returns the CA that signs now. The next CA takes over once it has signed any certificate, because that happens
    /// only after all parties trust it.
    pub fn signer(&self) -> &CertificateAuthority {
        let started = self
            .issued
            .iter()
            .any(|issued| self.is_signed_by_next_ca(&issued.certificate));
        match &self.next_ca {
            Some(next_ca) if started => next_ca,
            _ => &self.ca,
        }
    }

    /// Issues a key and certificate with the current signer, replacing existing ones.
    ///
    /// # Errors
    /// Fails if they cannot be created or written.
    pub fn issue(
        &mut self,
        subject: &Subject,
        sans: &[SubjectAltName],
        now: WallMs,
        validity: Duration,
    ) -> Result<(), CliError> {
        let signer = self.signer();
        let not_after = signer.certificate.not_after;
        if not_after <= now {
            return Err(CliError::Failed(format!(
                "the CA expired on {} and cannot issue certificates; run `millrace certificates \
                 exchange {}` for the steps to replace it",
                format_date(not_after),
                shell_path(&self.dir)
            )));
        }
        let pem = signer.issue(subject, sans, now, validity);
        self.store(subject, &pem)
    }

    /// Like [`Self::issue`], but signs with the next CA.
    ///
    /// # Errors
    /// Same as [`Self::issue`]. Also fails if there is no next CA.
    pub fn issue_by_next_ca(
        &mut self,
        issued: &IssuedCertificate,
        now: WallMs,
        validity: Duration,
    ) -> Result<(), CliError> {
        let next = self.next_ca.as_ref().ok_or("there is no next CA".to_owned());
        let pem = next.and_then(|next| next.issue(&issued.subject, &issued.certificate.sans, now, validity));
        self.store(&issued.subject, &pem)
    }

    fn store(&mut self, subject: &Subject, pem: &Result<String, String>) -> Result<(), CliError> {
        let pem = pem
            .as_ref()
            .map_err(|reason| CliError::Failed(format!("{subject}: {reason}")))?;
        let folder = self.dir.join(subject.name());
        if self.is_writable() {
            make_dir(&folder)?;
            let path = folder.join(properties::KEYSTORE);
            replace_private_file(&path, pem.as_bytes()).map_err(|error| CliError::at_path(&path, &error))?;
        }
        self.issued.retain(|issued| issued.subject != *subject);
        self.issued.push(parse_issued(folder, subject.clone(), pem)?);
        self.issued
            .sort_by(|item, other| item.subject.cmp(&other.subject));
        Ok(())
    }

    /// Starts a CA rotation.
    ///
    /// # Errors
    /// Fails if the new CA cannot be created or written.
    pub fn create_next_ca(&mut self, now: WallMs, validity: Duration) -> Result<(), CliError> {
        let ca = generate_ca(now, validity)?;
        if self.is_writable() {
            write_ca(&self.dir, NEXT_CA_FILE, &ca)?;
        }
        self.next_ca = Some(ca);
        Ok(())
    }

    /// Completes a rotation: the next CA becomes the only one.
    ///
    /// # Errors
    /// I/O errors.
    pub fn promote_next_ca(&mut self) -> Result<(), CliError> {
        let Some(next) = self.next_ca.take() else {
            return Ok(());
        };
        if self.is_writable() {
            let folder = self.dir.join(CA_DIR);
            let renamed = OsDisk.rename(&folder.join(NEXT_CA_FILE), &folder.join(CA_FILE));
            renamed
                .and_then(|()| OsDisk.sync_dir(&folder))
                .map_err(|error| CliError::at_path(&folder, &error))?;
        }
        self.ca = next;
        Ok(())
    }

    /// Rewrites outdated truststores and properties files, and returns which ones changed.
    ///
    /// # Errors
    /// I/O errors.
    pub fn sync_derived_files(&self) -> Result<SyncChanges, CliError> {
        let cas = std::iter::once(&self.ca).chain(&self.next_ca);
        let trust: String = cas.map(CertificateAuthority::certificate_pem).collect();
        let subjects = self.issued.iter().map(|issued| &issued.subject);
        let nodes: Vec<Subject> = subjects
            .filter(|subject| subject.role().is_some())
            .cloned()
            .collect();
        let mut changed = SyncChanges::default();
        for issued in &self.issued {
            let folder = self.dir.join(issued.subject.name());
            if self.write_if_changed(&folder.join(properties::TRUSTSTORE), &trust)? {
                changed.truststores.push(issued.subject.clone());
            }
            let lines = properties::render_file(&issued.subject, &issued.install_dir, &nodes);
            if self.write_if_changed(&folder.join(properties::file_name(&issued.subject)), &lines)? {
                changed.properties.push(issued.subject.clone());
            }
        }
        Ok(changed)
    }

    /// Writes the file if its contents differ, and returns true if they did.
    fn write_if_changed(&self, path: &Path, text: &str) -> Result<bool, CliError> {
        let is_new = read_optional(path)?.as_deref() != Some(text);
        if is_new && self.is_writable() {
            replace_file(&OsDisk, path, text.as_bytes()).map_err(|error| CliError::at_path(path, &error))?;
        }
        Ok(is_new)
    }
}

/// Reads a subject's folder. Returns `None` if it has no keystore.
fn read_issued(dir: &Path, subject: Subject) -> Result<Option<IssuedCertificate>, CliError> {
    let folder = dir.join(subject.name());
    let keystore = read_optional(&folder.join(properties::KEYSTORE))?;
    keystore
        .map(|keystore| parse_issued(folder, subject, &keystore))
        .transpose()
}

fn parse_issued(folder: PathBuf, subject: Subject, keystore: &str) -> Result<IssuedCertificate, CliError> {
    let path = folder.join(properties::KEYSTORE);
    let (certificate, _) =
        CertificateInfo::parse_pem(keystore).map_err(|reason| corrupt_file_error(&path, &reason))?;
    let lines = read_optional(&folder.join(properties::file_name(&subject)))?.unwrap_or_default();
    let pairs = parse_properties(&lines).unwrap_or_default();
    let location = pairs
        .into_iter()
        .rev()
        .find(|(key, _)| key == properties::KEYSTORE_LOCATION_KEY);
    let install_dir = location.and_then(|(_, path)| Path::new(&path).parent().map(Path::to_owned));
    Ok(IssuedCertificate {
        subject,
        certificate,
        install_dir: install_dir.unwrap_or(folder),
    })
}

fn generate_ca(now: WallMs, validity: Duration) -> Result<CertificateAuthority, CliError> {
    let mut suffix = [0; 4];
    OsEntropy.fill(&mut suffix);
    CertificateAuthority::new(u32::from_be_bytes(suffix), now, validity).map_err(CliError::Failed)
}

fn write_ca(dir: &Path, name: &str, ca: &CertificateAuthority) -> Result<(), CliError> {
    let path = dir.join(CA_DIR).join(name);
    replace_private_file(&path, ca.pem().as_bytes()).map_err(|error| CliError::at_path(&path, &error))
}

fn lock_dir(dir: &Path) -> Result<LockGuard, CliError> {
    let path = dir.join(CA_DIR).join("lock");
    OsDisk.lock(&path).map_err(|error| match error.kind() {
        ErrorKind::WouldBlock => CliError::Failed(format!(
            "{}: another command is changing the certificates in this directory; retry when it has finished",
            dir.display()
        )),
        _ => CliError::at_path(&path, &error),
    })
}

/// Creates a directory durably.
fn make_dir(dir: &Path) -> Result<(), CliError> {
    let created = OsDisk.create_dir_all(dir).and_then(|()| match dir.parent() {
        Some(parent) => OsDisk.sync_dir(parent),
        None => Ok(()),
    });
    created.map_err(|error| CliError::at_path(dir, &error))
}

fn read_optional(path: &Path) -> Result<Option<String>, CliError> {
    match OsDisk.read_file(path, FILE_BYTES_MAX) {
        Ok(bytes) => Ok(Some(String::from_utf8_lossy(&bytes).into_owned())),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        Err(error) => Err(CliError::at_path(path, &error)),
    }
}

fn absolute(dir: &Path) -> Result<PathBuf, CliError> {
    let here = std::env::current_dir()
        .map_err(|error| CliError::io("cannot determine the current directory", &error))?;
    Ok(here.join(dir).components().collect())
}

fn corrupt_file_error(path: &Path, reason: &str) -> CliError {
    CliError::Failed(format!(
        "{}: {reason}; restore the file from a backup, or move its folder away and create it again",
        path.display()
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY: Duration = Duration::from_secs(24 * 60 * 60);

    fn days(days: i64) -> WallMs {
        WallMs(1_800_000_000_000 + days * 24 * 60 * 60 * 1_000)
    }

    /// Peers that validate the whole chain would reject such a certificate from its first day.
    #[test]
    fn certificate_never_outlives_its_ca() {
        let dir = tempfile::tempdir().unwrap();
        let mut pki = PkiDir::open_or_create(dir.path(), days(0), DAY * 100).unwrap();
        let orders: Subject = "orders".parse().unwrap();
        pki.issue(&orders, &[], days(90), DAY * 365).unwrap();
        assert_eq!(pki.find(&orders).unwrap().certificate.not_after, days(100));

        let rejected = pki.issue(&orders, &[], days(100), DAY).unwrap_err();
        assert!(rejected.to_string().contains("exchange"), "{rejected}");
    }

    #[test]
    fn certificates_are_backdated_by_a_day() {
        let dir = tempfile::tempdir().unwrap();
        let mut pki = PkiDir::open_or_create(dir.path(), days(0), DAY * 100).unwrap();
        let orders: Subject = "orders".parse().unwrap();
        pki.issue(&orders, &[], days(0), DAY).unwrap();
        let begins = [&pki.ca.certificate, &pki.issued[0].certificate].map(|item| item.not_before);
        assert_eq!(begins, [days(-1), days(-1)]);
    }

    #[test]
    fn directory_lock_excludes_a_second_command() {
        let dir = tempfile::tempdir().unwrap();
        let first = PkiDir::open_or_create(dir.path(), days(0), DAY).unwrap();
        let second = PkiDir::open(dir.path()).unwrap_err();
        assert!(second.to_string().contains("another command"), "{second}");
        drop(first);
        assert!(PkiDir::open(dir.path()).is_ok());
    }
}
