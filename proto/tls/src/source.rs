//! Where a store comes from, and whether it is still the same.

use std::fmt;
use std::hash::{DefaultHasher, Hasher};
use std::io;
use std::path::{Path, PathBuf};

use host::FileStamp;
use metadata::config::{Store, StoreType, TlsSettings};

use crate::error::{Place, Purpose, TlsError};
use crate::store::Passwords;

/// Far above any store of keys and certificates.
const BYTES_MAX: u64 = 16 << 20;

/// A key store may be a folder with these, as Kubernetes mounts a Secret of the type `kubernetes.io/tls`.
const OF_A_SECRET: [&str; 2] = ["tls.key", "tls.crt"];

type Marks = Vec<(PathBuf, FileStamp)>;
type Read<T> = fn(&Place, StoreType, &[u8], &Passwords) -> Result<T, TlsError>;

/// A store that may be replaced, and what is made of it.
pub(crate) struct Source<T> {
    pub place: Place,
    store: Store,
    passwords: Passwords,
    read: Read<T>,
    marks: Option<Marks>,
    /// Which content is in use, and which was read last. The contents themselves would be secrets lying about.
    used: u64,
    seen: u64,
    /// What the content that was read last is, if it is not in use.
    found: Option<Result<T, TlsError>>,
}

impl<T> Source<T> {
    /// Reads a store for the first time.
    pub fn open(
        settings: &TlsSettings,
        purpose: Purpose,
        store: &Store,
        read: Read<T>,
    ) -> Result<(Source<T>, T), TlsError> {
        let store_password = match store {
            Store::File { password, .. } => password.clone(),
            Store::Inline(_) => None,
        };
        let mut source = Source {
            place: Place::new(&settings.prefix, purpose, store),
            store: store.clone(),
            passwords: Passwords {
                store: store_password,
                key: settings.key_password.clone(),
            },
            read,
            marks: None,
            used: 0,
            seen: 0,
            found: None,
        };
        let value = match store {
            Store::Inline(text) => source.made_of(StoreType::Pem, text.reveal().as_bytes())?,
            Store::File { .. } => {
                source.look();
                let found = source.found.take();
                found.unwrap_or_else(|| Err(source.place.wrong("the file is empty")))?
            }
        };
        source.used = source.seen;
        Ok((source, value))
    }

    /// What has taken the place of the store that is in use, if `judge` has nothing against it. What is wrong with it goes to
    /// `trouble`, at each look anew until it is mended.
    pub fn renewed(
        &mut self,
        judge: impl FnOnce(&Place, &T) -> Result<(), TlsError>,
        trouble: &mut Vec<TlsError>,
    ) -> Option<T> {
        self.look();
        let error = match self.found.take()? {
            Ok(value) => match judge(&self.place, &value) {
                Ok(()) => {
                    self.used = self.seen;
                    return Some(value);
                }
                Err(error) => {
                    // Time or another certificate can still make it right.
                    self.found = Some(Ok(value));
                    error
                }
            },
            Err(error) => {
                self.found = Some(Err(error.clone()));
                error
            }
        };
        trouble.push(error);
        None
    }

    fn look(&mut self) {
        let Store::File { path, store_type, .. } = &self.store else {
            return;
        };
        let is_still = |(path, before): &(PathBuf, FileStamp)| {
            FileStamp::for_path(path).is_ok_and(|mark| mark.is_unchanged_since(before))
        };
        if self
            .marks
            .as_ref()
            .is_some_and(|marks| marks.iter().all(is_still))
        {
            return;
        }
        let (bytes, marks) = match content(path, self.place.purpose) {
            Ok(read) => read,
            Err(error) => {
                self.marks = None;
                self.seen = 0;
                self.found = Some(Err(self.place.wrong(error)));
                return;
            }
        };
        self.marks = Some(marks);
        let content = fingerprint(&bytes);
        if content == self.used {
            self.found = None;
        } else if content != self.seen {
            self.found = Some(self.made_of(*store_type, &bytes));
        }
        self.seen = content;
    }

    fn made_of(&self, kind: StoreType, bytes: &[u8]) -> Result<T, TlsError> {
        (self.read)(&self.place, kind, bytes, &self.passwords)
    }
}

impl<T> fmt::Debug for Source<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Source({})", self.place)
    }
}

/// All that a store holds, and the state of each file that it was read from.
fn content(path: &Path, purpose: Purpose) -> io::Result<(Vec<u8>, Marks)> {
    match host::read_with_stamp(path, BYTES_MAX) {
        Err(error) if error.kind() == io::ErrorKind::IsADirectory && purpose == Purpose::Key => {}
        read => return read.map(|(bytes, mark)| (bytes, vec![(path.to_owned(), mark)])),
    }
    let (mut all, mut marks) = (Vec::new(), Vec::new());
    for name in OF_A_SECRET {
        let file = path.join(name);
        let missing = |error| {
            io::Error::other(format!(
                "a directory must hold tls.key and tls.crt; {name}: {error}"
            ))
        };
        let (bytes, mark) = host::read_with_stamp(&file, BYTES_MAX).map_err(missing)?;
        all.extend(bytes);
        all.push(b'\n');
        marks.push((file, mark));
    }
    Ok((all, marks))
}

/// Never zero, which stands for nothing read.
fn fingerprint(bytes: &[u8]) -> u64 {
    let mut hasher = DefaultHasher::new();
    hasher.write(bytes);
    hasher.finish().max(1)
}
