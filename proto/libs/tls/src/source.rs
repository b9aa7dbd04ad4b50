//! The source of a store, and detection of changes to it.

use std::fmt;
use std::hash::{DefaultHasher, Hasher};
use std::io;
use std::path::{Path, PathBuf};

use config::{Store, StoreType, TlsSettings};
use host::FileStamp;

use crate::error::{StoreConfigKey, StorePurpose, TlsError};
use crate::key_store::Passwords;

/// A size limit far above that of any real store.
const BYTES_MAX: u64 = 16 << 20;

/// The files of a key store that is a directory, as Kubernetes mounts a Secret of type `kubernetes.io/tls`.
const K8S_SECRET_FILES: [&str; 2] = ["tls.key", "tls.crt"];

type FileStamps = Vec<(PathBuf, FileStamp)>;
pub(crate) type ParseFn<T> = fn(&StoreConfigKey, StoreType, &[u8], &Passwords) -> Result<T, TlsError>;

/// A reloadable store that parses to a `T`.
pub(crate) struct StoreSource<T> {
    pub config_key: StoreConfigKey,
    store: Store,
    passwords: Passwords,
    parse: ParseFn<T>,
    stamps: Option<FileStamps>,
    /// Hashes of the content in use and of the content last read. The contents are not kept, because they are secret.
    active_hash: u64,
    last_hash: u64,
    /// The parse result of the content last read, if that content is not in use.
    pending: Option<Result<T, TlsError>>,
}

impl<T> StoreSource<T> {
    /// Reads a store for the first time.
    pub fn open(
        settings: &TlsSettings,
        purpose: StorePurpose,
        store: &Store,
        parse: ParseFn<T>,
    ) -> Result<(StoreSource<T>, T), TlsError> {
        let store_password = match store {
            Store::File { password, .. } => password.clone(),
            Store::Inline(_) => None,
        };
        let mut source = StoreSource {
            config_key: StoreConfigKey::new(&settings.prefix, purpose, store),
            store: store.clone(),
            passwords: Passwords {
                store: store_password,
                key: settings.key_password.clone(),
            },
            parse,
            stamps: None,
            active_hash: 0,
            last_hash: 0,
            pending: None,
        };
        let value = match store {
            Store::Inline(text) => source.parse_store(StoreType::Pem, text.reveal().as_bytes())?,
            Store::File { .. } => {
                source.poll();
                let found = source.pending.take();
                found.unwrap_or_else(|| Err(source.config_key.error("the file is empty")))?
            }
        };
        source.active_hash = source.last_hash;
        Ok((source, value))
    }

    /// Returns the replacement for the store in use, if there is one and `check` accepts it. An error is added to
    /// `errors` on every call until it is fixed.
    pub fn reload(
        &mut self,
        check: impl FnOnce(&StoreConfigKey, &T) -> Result<(), TlsError>,
        errors: &mut Vec<TlsError>,
    ) -> Option<T> {
        self.poll();
        let error = match self.pending.take()? {
            Ok(value) => match check(&self.config_key, &value) {
                Ok(()) => {
                    self.active_hash = self.last_hash;
                    return Some(value);
                }
                Err(error) => {
                    // Keep the value: it may become valid with time, or with another certificate.
                    self.pending = Some(Ok(value));
                    error
                }
            },
            Err(error) => {
                self.pending = Some(Err(error.clone()));
                error
            }
        };
        errors.push(error);
        None
    }

    fn poll(&mut self) {
        let Store::File { path, store_type, .. } = &self.store else {
            return;
        };
        let is_unchanged = |(path, before): &(PathBuf, FileStamp)| {
            FileStamp::for_path(path).is_ok_and(|stamp| stamp.is_unchanged_since(before))
        };
        if self
            .stamps
            .as_ref()
            .is_some_and(|stamps| stamps.iter().all(is_unchanged))
        {
            return;
        }
        let (bytes, stamps) = match read_store(path, self.config_key.purpose) {
            Ok(loaded) => loaded,
            Err(error) => {
                self.stamps = None;
                self.last_hash = 0;
                self.pending = Some(Err(self.config_key.error(error)));
                return;
            }
        };
        self.stamps = Some(stamps);
        let content = fingerprint(&bytes);
        if content == self.active_hash {
            self.pending = None;
        } else if content != self.last_hash {
            self.pending = Some(self.parse_store(*store_type, &bytes));
        }
        self.last_hash = content;
    }

    fn parse_store(&self, kind: StoreType, bytes: &[u8]) -> Result<T, TlsError> {
        (self.parse)(&self.config_key, kind, bytes, &self.passwords)
    }
}

impl<T> fmt::Debug for StoreSource<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Source({})", self.config_key)
    }
}

/// Returns the bytes of a store, and the stamp of each file that was read.
fn read_store(path: &Path, purpose: StorePurpose) -> io::Result<(Vec<u8>, FileStamps)> {
    match host::read_with_stamp(path, BYTES_MAX) {
        Err(error) if error.kind() == io::ErrorKind::IsADirectory && purpose == StorePurpose::Key => {}
        result => return result.map(|(bytes, stamp)| (bytes, vec![(path.to_owned(), stamp)])),
    }
    let mut all = Vec::new();
    let mut stamps = Vec::new();
    for name in K8S_SECRET_FILES {
        let file = path.join(name);
        let missing = |error| {
            io::Error::other(format!(
                "a key store directory must contain tls.key and tls.crt; {name}: {error}"
            ))
        };
        let (bytes, stamp) = host::read_with_stamp(&file, BYTES_MAX).map_err(missing)?;
        all.extend(bytes);
        all.push(b'\n');
        stamps.push((file, stamp));
    }
    Ok((all, stamps))
}

/// Never returns zero, which means that nothing was read.
fn fingerprint(bytes: &[u8]) -> u64 {
    let mut hasher = DefaultHasher::new();
    hasher.write(bytes);
    hasher.finish().max(1)
}
