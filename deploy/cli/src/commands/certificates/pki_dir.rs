//! The directory of an authority and of everybody whose certificate it signed.
//!
//! ```text
//! DIR/
//!   authority/         authority.pem signs; next.pem is the one that follows it, while they are exchanged
//!   broker-1/          keystore.pem, truststore.pem, tls.properties: all that a node needs
//!   orders/            keystore.pem, truststore.pem, client.properties: all that a client needs
//! ```
//!
//! What is in these files says where everything stands; there is no other record of it. Keys are made when they are asked
//! for, and [`PkiDir::sync_derived_files`] makes all else follow, so that a command that was interrupted is given again and goes on.

use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::time::Duration;

use host::{
    Disk, Entropy, EntryKind, LockGuard, OsDisk, OsEntropy, WallMs, replace_file, replace_private_file,
};
use ids::properties::parse_properties;

use super::ca::CertificateAuthority;
use super::certificate::{CertificateInfo, format_date};
use super::properties;
use super::san::SubjectAltName;
use super::subject::{CA_DIR, Subject};
use crate::error::CliError;

/// Far above any chain of certificates.
const FILE_BYTES_MAX: u64 = 1 << 20;

const CA_FILE: &str = "authority.pem";
const NEXT_CA_FILE: &str = "next.pem";

/// A node or a client with its certificate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct IssuedCertificate {
    pub subject: Subject,
    /// What it says.
    pub certificate: CertificateInfo,
    /// Where its folder lies for whoever uses it.
    pub install_dir: PathBuf,
}

/// What followed from a change.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct SyncChanges {
    /// Whom others trust is new for these.
    pub truststores: Vec<Subject>,
    /// The lines of these are new.
    pub properties: Vec<Subject>,
}

/// All of it, for one command at a time.
#[derive(Debug)]
pub struct PkiDir {
    dir: PathBuf,
    /// What signs, until an exchange has begun to use the next one.
    pub ca: CertificateAuthority,
    /// What follows it.
    pub next_ca: Option<CertificateAuthority>,
    /// Everybody, nodes before clients.
    pub issued: Vec<IssuedCertificate>,
    _lock: Option<LockGuard>,
}

impl PkiDir {
    /// Reads a directory without keeping others from changing it.
    ///
    /// # Errors
    /// When there is none, or what is wrong with it.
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
            return Err(CliError::Usage(vec![line]));
        };
        let next = read(NEXT_CA_FILE)?;
        let mut issued = Vec::new();
        let entries = OsDisk.list(&dir).map_err(|error| io_error(&dir, &error))?;
        for entry in entries.iter().filter(|entry| entry.kind == EntryKind::Directory) {
            // A folder of another name is somebody else's.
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
            _lock: None,
        })
    }

    /// Reads a directory, and keeps other commands from changing it meanwhile.
    ///
    /// # Errors
    /// As [`Self::open_read_only`], and when another command is at it.
    pub fn open(dir: &Path) -> Result<Self, CliError> {
        // So that nothing is made where nothing is.
        Self::open_read_only(dir)?;
        let lock = lock_dir(&absolute(dir)?)?;
        let mut pki = Self::open_read_only(dir)?;
        pki._lock = Some(lock);
        Ok(pki)
    }

    /// Whether a directory has an authority.
    ///
    /// # Errors
    /// The disk's.
    pub fn has_ca(dir: &Path) -> Result<bool, CliError> {
        let path = dir.join(CA_DIR).join(CA_FILE);
        OsDisk.exists(&path).map_err(|error| io_error(&path, &error))
    }

    /// Makes an authority where there is none, then as [`Self::open`].
    ///
    /// # Errors
    /// As [`Self::open`], and when nothing can be made there.
    pub fn open_or_create(dir: &Path, now: WallMs, validity: Duration) -> Result<Self, CliError> {
        let dir = absolute(dir)?;
        if !Self::has_ca(&dir)? {
            make_dir(&dir.join(CA_DIR))?;
            let _lock = lock_dir(&dir)?;
            // Another command may have been quicker.
            if !Self::has_ca(&dir)? {
                create_ca(&dir, CA_FILE, now, validity)?;
            }
        }
        Self::open(&dir)
    }

    /// Where it is, as an absolute path.
    pub fn dir(&self) -> &Path {
        &self.dir
    }

    /// What is known of somebody.
    pub fn find(&self, subject: &Subject) -> Option<&IssuedCertificate> {
        self.issued.iter().find(|issued| issued.subject == *subject)
    }

    /// Whether the next authority has signed this.
    pub fn is_signed_by_next_ca(&self, certificate: &CertificateInfo) -> bool {
        let next = self.next_ca.as_ref();
        next.is_some_and(|next| next.certificate.subject == certificate.issuer)
    }

    /// Whether it was signed here.
    pub fn has_signed(&self, certificate: &CertificateInfo) -> bool {
        certificate.issuer == self.ca.certificate.subject || self.is_signed_by_next_ca(certificate)
    }

    /// What signs now: the next authority as soon as it has signed anything, for that was not done before everybody trusted it.
    pub fn signer(&self) -> &CertificateAuthority {
        let started = self
            .issued
            .iter()
            .any(|issued| self.is_signed_by_next_ca(&issued.certificate));
        self.next_ca.as_ref().filter(|_| started).unwrap_or(&self.ca)
    }

    /// Makes a key and its certificate by what signs now, instead of those that there are.
    ///
    /// # Errors
    /// When it cannot be made or written.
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
                self.dir.display()
            )));
        }
        let pem = signer.issue(subject, sans, now, validity);
        self.store(subject, &pem)
    }

    /// As [`Self::issue`], by the next authority.
    ///
    /// # Errors
    /// As [`Self::issue`], and when there is none.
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
        make_dir(&folder)?;
        let path = folder.join(properties::KEYSTORE);
        replace_private_file(&path, pem.as_bytes()).map_err(|error| io_error(&path, &error))?;
        self.issued.retain(|issued| issued.subject != *subject);
        self.issued.extend(read_issued(&self.dir, subject.clone())?);
        self.issued
            .sort_by(|item, other| item.subject.cmp(&other.subject));
        Ok(())
    }

    /// Begins an exchange of the authority.
    ///
    /// # Errors
    /// When it cannot be made or written.
    pub fn create_next_ca(&mut self, now: WallMs, validity: Duration) -> Result<(), CliError> {
        self.next_ca = Some(create_ca(&self.dir, NEXT_CA_FILE, now, validity)?);
        Ok(())
    }

    /// Ends an exchange: the next authority is the only one.
    ///
    /// # Errors
    /// The disk's.
    pub fn promote_next_ca(&mut self) -> Result<(), CliError> {
        let Some(next) = self.next_ca.take() else {
            return Ok(());
        };
        let folder = self.dir.join(CA_DIR);
        let renamed = OsDisk.rename(&folder.join(NEXT_CA_FILE), &folder.join(CA_FILE));
        renamed
            .and_then(|()| OsDisk.sync_dir(&folder))
            .map_err(|error| io_error(&folder, &error))?;
        self.ca = next;
        Ok(())
    }

    /// Makes everything that is no key say what it should, and tells where it did not.
    ///
    /// # Errors
    /// The disk's.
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
            if write_if_changed(&folder.join(properties::TRUSTSTORE), &trust)? {
                changed.truststores.push(issued.subject.clone());
            }
            let lines = properties::render_file(&issued.subject, &issued.install_dir, &nodes);
            if write_if_changed(&folder.join(properties::file_name(&issued.subject)), &lines)? {
                changed.properties.push(issued.subject.clone());
            }
        }
        Ok(changed)
    }
}

/// What a folder holds; nothing, where there is no key in it.
fn read_issued(dir: &Path, subject: Subject) -> Result<Option<IssuedCertificate>, CliError> {
    let folder = dir.join(subject.name());
    let path = folder.join(properties::KEYSTORE);
    let Some(text) = read_optional(&path)? else {
        return Ok(None);
    };
    let (certificate, _) =
        CertificateInfo::parse_pem(&text).map_err(|reason| corrupt_file_error(&path, &reason))?;
    let lines = read_optional(&folder.join(properties::file_name(&subject)))?.unwrap_or_default();
    let pairs = parse_properties(&lines).unwrap_or_default();
    let location = pairs
        .into_iter()
        .rev()
        .find(|(key, _)| key == properties::KEYSTORE_LOCATION_KEY);
    let install_dir = location.and_then(|(_, path)| Path::new(&path).parent().map(Path::to_owned));
    Ok(Some(IssuedCertificate {
        subject,
        certificate,
        install_dir: install_dir.unwrap_or(folder),
    }))
}

fn create_ca(
    dir: &Path,
    name: &str,
    now: WallMs,
    validity: Duration,
) -> Result<CertificateAuthority, CliError> {
    let mut suffix = [0; 4];
    OsEntropy.fill(&mut suffix);
    let ca =
        CertificateAuthority::new(u32::from_be_bytes(suffix), now, validity).map_err(CliError::Failed)?;
    let path = dir.join(CA_DIR).join(name);
    replace_private_file(&path, ca.pem().as_bytes()).map_err(|error| io_error(&path, &error))?;
    Ok(ca)
}

fn lock_dir(dir: &Path) -> Result<LockGuard, CliError> {
    let path = dir.join(CA_DIR).join("lock");
    OsDisk.lock(&path).map_err(|error| match error.kind() {
        ErrorKind::WouldBlock => CliError::Failed(format!(
            "{}: another command is changing the certificates in this directory; retry when it has finished",
            dir.display()
        )),
        _ => io_error(&path, &error),
    })
}

/// Makes a folder that survives a loss of power.
fn make_dir(dir: &Path) -> Result<(), CliError> {
    let created = OsDisk.create_dir_all(dir).and_then(|()| match dir.parent() {
        Some(parent) => OsDisk.sync_dir(parent),
        None => Ok(()),
    });
    created.map_err(|error| io_error(dir, &error))
}

/// Whether a file did not say this yet.
fn write_if_changed(path: &Path, text: &str) -> Result<bool, CliError> {
    let is_new = read_optional(path)?.as_deref() != Some(text);
    if is_new {
        replace_file(&OsDisk, path, text.as_bytes()).map_err(|error| io_error(path, &error))?;
    }
    Ok(is_new)
}

fn read_optional(path: &Path) -> Result<Option<String>, CliError> {
    match OsDisk.read_file(path, FILE_BYTES_MAX) {
        Ok(bytes) => Ok(Some(String::from_utf8_lossy(&bytes).into_owned())),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        Err(error) => Err(io_error(path, &error)),
    }
}

fn absolute(dir: &Path) -> Result<PathBuf, CliError> {
    let here = std::env::current_dir()
        .map_err(|error| CliError::io("cannot determine the current directory", &error))?;
    Ok(here.join(dir).components().collect())
}

fn io_error(path: &Path, error: &io::Error) -> CliError {
    CliError::Failed(format!("{}: {error}", path.display()))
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

    /// It would have been refused by everybody who checks the whole chain, from the first day on.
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
