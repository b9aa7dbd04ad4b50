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
//! for, and [`Folders::settle`] makes all else follow, so that a command that was interrupted is given again and goes on.

use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::time::Duration;

use host::{
    Disk, Entropy, EntryKind, LockGuard, OsDisk, OsEntropy, WallMs, replace_file, replace_private_file,
};
use ids::properties::parse_properties;

use super::authority::Authority;
use super::certificate::{Certificate, day};
use super::holder::{AUTHORITY, Holder};
use super::machine::Machine;
use super::texts;
use crate::outcome::Failure;

/// Far above any chain of certificates.
const FILE_BYTES_MAX: u64 = 1 << 20;

const SIGNS: &str = "authority.pem";
const FOLLOWS: &str = "next.pem";

/// A node or a client with its certificate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Held {
    /// Whose.
    pub holder: Holder,
    /// What it says.
    pub certificate: Certificate,
    /// Where its folder lies for whoever uses it.
    pub place: PathBuf,
}

/// What followed from a change.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Changed {
    /// Whom others trust is new for these.
    pub trust: Vec<Holder>,
    /// The lines of these are new.
    pub lines: Vec<Holder>,
}

/// All of it, for one command at a time.
#[derive(Debug)]
pub struct Folders {
    dir: PathBuf,
    /// What signs, until an exchange has begun to use the next one.
    pub authority: Authority,
    /// What follows it.
    pub next: Option<Authority>,
    /// Everybody, nodes before clients.
    pub held: Vec<Held>,
    _lock: Option<LockGuard>,
}

impl Folders {
    /// Reads a directory without keeping others from changing it.
    ///
    /// # Errors
    /// When there is none, or what is wrong with it.
    pub fn look(dir: &Path) -> Result<Self, Failure> {
        let dir = absolute(dir)?;
        let read = |name: &str| -> Result<Option<Authority>, Failure> {
            let path = dir.join(AUTHORITY).join(name);
            let Some(text) = read(&path)? else { return Ok(None) };
            let authority = Authority::read(&text).map_err(|why| broken(&path, &why))?;
            Ok(Some(authority))
        };
        let Some(authority) = read(SIGNS)? else {
            let line = format!(
                "{}: no certificates are kept there; `millrace certificates create` begins",
                dir.display()
            );
            return Err(Failure::Usage(vec![line]));
        };
        let next = read(FOLLOWS)?;
        let mut held = Vec::new();
        let entries = OsDisk.list(&dir).map_err(|error| at(&dir, &error))?;
        for entry in entries.iter().filter(|entry| entry.kind == EntryKind::Directory) {
            // A folder of another name is somebody else's.
            if let Ok(holder) = entry.name.parse::<Holder>() {
                held.extend(one(&dir, holder)?);
            }
        }
        held.sort_by(|one, other| one.holder.cmp(&other.holder));
        Ok(Self {
            dir,
            authority,
            next,
            held,
            _lock: None,
        })
    }

    /// Reads a directory, and keeps other commands from changing it meanwhile.
    ///
    /// # Errors
    /// As [`Self::look`], and when another command is at it.
    pub fn open(dir: &Path) -> Result<Self, Failure> {
        // So that nothing is made where nothing is.
        Self::look(dir)?;
        let lock = lock(&absolute(dir)?)?;
        let mut folders = Self::look(dir)?;
        folders._lock = Some(lock);
        Ok(folders)
    }

    /// Whether a directory has an authority.
    ///
    /// # Errors
    /// The disk's.
    pub fn are_in(dir: &Path) -> Result<bool, Failure> {
        let path = dir.join(AUTHORITY).join(SIGNS);
        OsDisk.exists(&path).map_err(|error| at(&path, &error))
    }

    /// Makes an authority where there is none, then as [`Self::open`].
    ///
    /// # Errors
    /// As [`Self::open`], and when nothing can be made there.
    pub fn found(dir: &Path, now: WallMs, valid: Duration) -> Result<Self, Failure> {
        let dir = absolute(dir)?;
        if !Self::are_in(&dir)? {
            make_dir(&dir.join(AUTHORITY))?;
            let _lock = lock(&dir)?;
            // Another command may have been quicker.
            if !Self::are_in(&dir)? {
                write_authority(&dir, SIGNS, now, valid)?;
            }
        }
        Self::open(&dir)
    }

    /// Where it is, as an absolute path.
    pub fn dir(&self) -> &Path {
        &self.dir
    }

    /// What is known of somebody.
    pub fn find(&self, holder: &Holder) -> Option<&Held> {
        self.held.iter().find(|held| held.holder == *holder)
    }

    /// Whether the next authority has signed this.
    pub fn is_of_next(&self, certificate: &Certificate) -> bool {
        let next = self.next.as_ref();
        next.is_some_and(|next| next.certificate.subject == certificate.issuer)
    }

    /// Whether it was signed here.
    pub fn has_signed(&self, certificate: &Certificate) -> bool {
        certificate.issuer == self.authority.certificate.subject || self.is_of_next(certificate)
    }

    /// What signs now: the next authority as soon as it has signed anything, for that was not done before everybody trusted it.
    pub fn signer(&self) -> &Authority {
        let begun = self.held.iter().any(|held| self.is_of_next(&held.certificate));
        self.next.as_ref().filter(|_| begun).unwrap_or(&self.authority)
    }

    /// Makes a key and its certificate by what signs now, instead of those that there are.
    ///
    /// # Errors
    /// When it cannot be made or written.
    pub fn issue(
        &mut self,
        holder: &Holder,
        machines: &[Machine],
        now: WallMs,
        valid: Duration,
    ) -> Result<(), Failure> {
        let signer = self.signer();
        let ended = signer.certificate.ends;
        if ended <= now {
            return Err(Failure::Refused(format!(
                "the authority ended on {}, and no certificate outlives it; `millrace certificates exchange {}` shows the \
                 way to another one",
                day(ended),
                self.dir.display()
            )));
        }
        let pem = signer.issue(holder, machines, now, valid);
        self.keep(holder, &pem)
    }

    /// As [`Self::issue`], by the next authority.
    ///
    /// # Errors
    /// As [`Self::issue`], and when there is none.
    pub fn issue_by_next(&mut self, held: &Held, now: WallMs, valid: Duration) -> Result<(), Failure> {
        let next = self.next.as_ref().ok_or("no authority follows".to_owned());
        let pem = next.and_then(|next| next.issue(&held.holder, &held.certificate.machines, now, valid));
        self.keep(&held.holder, &pem)
    }

    fn keep(&mut self, holder: &Holder, pem: &Result<String, String>) -> Result<(), Failure> {
        let pem = pem
            .as_ref()
            .map_err(|why| Failure::Refused(format!("{holder}: {why}")))?;
        let folder = self.dir.join(holder.name());
        make_dir(&folder)?;
        let path = folder.join(texts::KEYSTORE);
        replace_private_file(&path, pem.as_bytes()).map_err(|error| at(&path, &error))?;
        self.held.retain(|held| held.holder != *holder);
        self.held.extend(one(&self.dir, holder.clone())?);
        self.held.sort_by(|one, other| one.holder.cmp(&other.holder));
        Ok(())
    }

    /// Begins an exchange of the authority.
    ///
    /// # Errors
    /// When it cannot be made or written.
    pub fn add_next(&mut self, now: WallMs, valid: Duration) -> Result<(), Failure> {
        self.next = Some(write_authority(&self.dir, FOLLOWS, now, valid)?);
        Ok(())
    }

    /// Ends an exchange: the next authority is the only one.
    ///
    /// # Errors
    /// The disk's.
    pub fn forget_former(&mut self) -> Result<(), Failure> {
        let Some(next) = self.next.take() else {
            return Ok(());
        };
        let folder = self.dir.join(AUTHORITY);
        let renamed = OsDisk.rename(&folder.join(FOLLOWS), &folder.join(SIGNS));
        renamed
            .and_then(|()| OsDisk.sync_dir(&folder))
            .map_err(|error| at(&folder, &error))?;
        self.authority = next;
        Ok(())
    }

    /// Makes everything that is no key say what it should, and tells where it did not.
    ///
    /// # Errors
    /// The disk's.
    pub fn settle(&self) -> Result<Changed, Failure> {
        let authorities = std::iter::once(&self.authority).chain(&self.next);
        let trust: String = authorities.map(Authority::certificate_pem).collect();
        let holders = self.held.iter().map(|held| &held.holder);
        let nodes: Vec<Holder> = holders
            .filter(|holder| holder.role().is_some())
            .cloned()
            .collect();
        let mut changed = Changed::default();
        for held in &self.held {
            let folder = self.dir.join(held.holder.name());
            if written(&folder.join(texts::TRUSTSTORE), &trust)? {
                changed.trust.push(held.holder.clone());
            }
            let lines = texts::file(&held.holder, &held.place, &nodes);
            if written(&folder.join(texts::file_name(&held.holder)), &lines)? {
                changed.lines.push(held.holder.clone());
            }
        }
        Ok(changed)
    }
}

/// What a folder holds; nothing, where there is no key in it.
fn one(dir: &Path, holder: Holder) -> Result<Option<Held>, Failure> {
    let folder = dir.join(holder.name());
    let path = folder.join(texts::KEYSTORE);
    let Some(text) = read(&path)? else { return Ok(None) };
    let (certificate, _) = Certificate::read(&text).map_err(|why| broken(&path, &why))?;
    let lines = read(&folder.join(texts::file_name(&holder)))?.unwrap_or_default();
    let pairs = parse_properties(&lines).unwrap_or_default();
    let location = pairs.into_iter().rev().find(|(key, _)| key == texts::LOCATION);
    let place = location.and_then(|(_, path)| Path::new(&path).parent().map(Path::to_owned));
    Ok(Some(Held {
        holder,
        certificate,
        place: place.unwrap_or(folder),
    }))
}

fn write_authority(dir: &Path, name: &str, now: WallMs, valid: Duration) -> Result<Authority, Failure> {
    let mut mark = [0; 4];
    OsEntropy.fill(&mut mark);
    let authority = Authority::new(u32::from_be_bytes(mark), now, valid).map_err(Failure::Refused)?;
    let path = dir.join(AUTHORITY).join(name);
    replace_private_file(&path, authority.pem().as_bytes()).map_err(|error| at(&path, &error))?;
    Ok(authority)
}

fn lock(dir: &Path) -> Result<LockGuard, Failure> {
    let path = dir.join(AUTHORITY).join("lock");
    OsDisk.lock(&path).map_err(|error| match error.kind() {
        ErrorKind::WouldBlock => Failure::Refused(format!(
            "{}: another command changes certificates there; try again when it has ended",
            dir.display()
        )),
        _ => at(&path, &error),
    })
}

/// Makes a folder that survives a loss of power.
fn make_dir(dir: &Path) -> Result<(), Failure> {
    let made = OsDisk.create_dir_all(dir).and_then(|()| match dir.parent() {
        Some(parent) => OsDisk.sync_dir(parent),
        None => Ok(()),
    });
    made.map_err(|error| at(dir, &error))
}

/// Whether a file did not say this yet.
fn written(path: &Path, text: &str) -> Result<bool, Failure> {
    let is_new = read(path)?.as_deref() != Some(text);
    if is_new {
        replace_file(&OsDisk, path, text.as_bytes()).map_err(|error| at(path, &error))?;
    }
    Ok(is_new)
}

fn read(path: &Path) -> Result<Option<String>, Failure> {
    match OsDisk.read_file(path, FILE_BYTES_MAX) {
        Ok(bytes) => Ok(Some(String::from_utf8_lossy(&bytes).into_owned())),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        Err(error) => Err(at(path, &error)),
    }
}

fn absolute(dir: &Path) -> Result<PathBuf, Failure> {
    let here = std::env::current_dir().map_err(|error| Failure::machine("the current directory", &error))?;
    Ok(here.join(dir).components().collect())
}

fn at(path: &Path, error: &io::Error) -> Failure {
    Failure::Refused(format!("{}: {error}", path.display()))
}

fn broken(path: &Path, why: &str) -> Failure {
    Failure::Refused(format!(
        "{}: {why}; put a copy back, or move its folder away and create it again",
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
    fn no_certificate_outlives_its_authority() {
        let dir = tempfile::tempdir().unwrap();
        let mut folders = Folders::found(dir.path(), days(0), DAY * 100).unwrap();
        let orders: Holder = "orders".parse().unwrap();
        folders.issue(&orders, &[], days(90), DAY * 365).unwrap();
        assert_eq!(folders.find(&orders).unwrap().certificate.ends, days(100));

        let refused = folders.issue(&orders, &[], days(100), DAY).unwrap_err();
        assert!(refused.to_string().contains("exchange"), "{refused}");
    }

    #[test]
    fn a_clock_that_is_hours_behind_takes_a_new_certificate() {
        let dir = tempfile::tempdir().unwrap();
        let mut folders = Folders::found(dir.path(), days(0), DAY * 100).unwrap();
        let orders: Holder = "orders".parse().unwrap();
        folders.issue(&orders, &[], days(0), DAY).unwrap();
        let begins = [&folders.authority.certificate, &folders.held[0].certificate].map(|one| one.begins);
        assert_eq!(begins, [days(-1), days(-1)]);
    }

    #[test]
    fn one_command_at_a_time_changes_certificates() {
        let dir = tempfile::tempdir().unwrap();
        let first = Folders::found(dir.path(), days(0), DAY).unwrap();
        let second = Folders::open(dir.path()).unwrap_err();
        assert!(second.to_string().contains("another command"), "{second}");
        drop(first);
        assert!(Folders::open(dir.path()).is_ok());
    }
}
