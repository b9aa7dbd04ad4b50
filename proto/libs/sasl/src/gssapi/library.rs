//! Safe wrappers for the C functions of GSS-API (RFC 2744). The library is loaded on first use and never unloaded.
//!
//! Unless a comment says more, a call is safe because its inputs are borrowed for the call, and each output goes into an
//! empty value that releases it once.

use std::ffi::{CStr, CString, c_char, c_int, c_void};
use std::marker::PhantomData;
use std::ptr::{null, null_mut};
use std::sync::LazyLock;

use super::error::GssError;

const FILE_NAME: &str = "libgssapi_krb5.so.2";

const KERBEROS_MECHANISM: &[u8] = b"\x2a\x86\x48\x86\xf7\x12\x01\x02\x02";
const PRINCIPAL_NAME_TYPE: &[u8] = b"\x2a\x86\x48\x86\xf7\x12\x01\x02\x02\x01";
const SERVICE_NAME_TYPE: &[u8] = b"\x2a\x86\x48\x86\xf7\x12\x01\x02\x01\x04";

const COMPLETE: u32 = 0;
const CONTINUE_NEEDED: u32 = 1;
const INDEFINITE: u32 = u32::MAX;
const MAJOR_STATUS: c_int = 1;
const MINOR_STATUS: c_int = 2;
const MUTUAL_FLAG: u32 = 2;
const SEQUENCE_FLAG: u32 = 8;
const INTEGRITY_FLAG: u32 = 32;
const ANONYMOUS_FLAG: u32 = 64;

type Raw = *mut c_void;
type Status = *mut u32;

/// The layout of buffers, object identifiers and sets: a count and a pointer.
#[repr(C)]
struct Slice<'a, Count, Item> {
    count: Count,
    items: *const Item,
    lifetime: PhantomData<&'a [Item]>,
}

impl<'a, Count: TryFrom<usize> + Default, Item> Slice<'a, Count, Item> {
    fn new(items: &'a [Item]) -> Self {
        Self {
            count: items.len().try_into().unwrap_or_default(),
            items: items.as_ptr(),
            lifetime: PhantomData,
        }
    }
}

type Input<'a> = Slice<'a, usize, u8>;
type Oid = Slice<'static, u32, u8>;
type OidSet<'a> = Slice<'a, usize, Oid>;
type KeyValueSet<'a> = Slice<'a, u32, [*const c_char; 2]>;

/// A buffer that the library fills. The library knows only the first two fields.
#[repr(C)]
struct Output {
    length: usize,
    bytes: *mut u8,
    library: &'static Library,
}

impl Output {
    fn to_vec(&self) -> Vec<u8> {
        if self.bytes.is_null() {
            return Vec::new();
        }
        // SAFETY: the library has allocated `length` bytes.
        unsafe { std::slice::from_raw_parts(self.bytes, self.length) }.to_vec()
    }
}

impl Drop for Output {
    fn drop(&mut self) {
        unsafe { (self.library.gss_release_buffer)(&mut 0, self) };
    }
}

macro_rules! library {
    ($($name:ident($($parameter:ty),*) $(-> $result:ty)?;)*) => {
        /// The functions of the loaded library.
        pub(super) struct Library {
            $($name: unsafe extern "C" fn($($parameter),*) $(-> $result)?,)*
            _file: libloading::Library,
        }

        fn load() -> Result<Library, libloading::Error> {
            // SAFETY: the signatures are those of the library's stable ABI, and the functions live as long as `_file`.
            unsafe {
                let file = libloading::Library::new(FILE_NAME)?;
                Ok(Library { $($name: *file.get(stringify!($name))?,)* _file: file })
            }
        }
    };
}

library! {
    gss_import_name(Status, &Input<'_>, &Oid, &mut Raw) -> u32;
    gss_display_name(Status, Raw, &mut Output, Raw) -> u32;
    gss_display_status(Status, u32, c_int, *const Oid, &mut u32, &mut Output) -> u32;
    gss_acquire_cred_from(Status, Raw, u32, &OidSet<'_>, c_int, *const KeyValueSet<'_>, &mut Raw, Raw, &mut u32) -> u32;
    gss_init_sec_context(Status, Raw, &mut Raw, Raw, &Oid, u32, u32, Raw, &Input<'_>, Raw, &mut Output, Raw, Raw) -> u32;
    gss_accept_sec_context(Status, &mut Raw, Raw, &Input<'_>, Raw, &mut Raw, Raw, &mut Output, &mut u32, Raw, Raw) -> u32;
    gss_wrap(Status, Raw, c_int, u32, &Input<'_>, Raw, &mut Output) -> u32;
    gss_unwrap(Status, Raw, &Input<'_>, &mut Output, Raw, Raw) -> u32;
    gss_release_buffer(Status, &mut Output) -> u32;
    gss_release_name(Status, &mut Raw) -> u32;
    gss_release_cred(Status, &mut Raw) -> u32;
    gss_delete_sec_context(Status, &mut Raw, Raw) -> u32;
    krb5_init_context(&mut Raw) -> i32;
    krb5_free_context(Raw);
    krb5_get_default_realm(Raw, &mut *mut c_char) -> i32;
    krb5_free_default_realm(Raw, *mut c_char);
    krb5_cc_resolve(Raw, *const c_char, &mut Raw) -> i32;
    krb5_cc_destroy(Raw, Raw) -> i32;
}

/// An object of the library, which may be null.
struct Handle {
    raw: Raw,
    release: unsafe extern "C" fn(Status, &mut Raw) -> u32,
}

impl Drop for Handle {
    fn drop(&mut self) {
        if !self.raw.is_null() {
            unsafe { (self.release)(&mut 0, &mut self.raw) };
        }
    }
}

/// The side of an exchange.
#[derive(Clone, Copy)]
pub(super) enum Usage {
    Initiate = 1,
    Accept = 2,
}

/// The security context of one exchange.
pub(super) struct Context {
    library: &'static Library,
    raw: Raw,
    credential: Handle,
}

// SAFETY: the library's objects belong to no thread, and every use of them takes `&mut self`.
unsafe impl Send for Context {}
unsafe impl Sync for Context {}

impl Drop for Context {
    fn drop(&mut self) {
        if !self.raw.is_null() {
            unsafe { (self.library.gss_delete_sec_context)(&mut 0, &mut self.raw, null_mut()) };
        }
    }
}

impl Library {
    pub(super) fn get() -> Result<&'static Library, GssError> {
        static LIBRARY: LazyLock<Result<Library, libloading::Error>> = LazyLock::new(load);
        LIBRARY.as_ref().map_err(|error| {
            let cause = std::error::Error::source(error).unwrap_or(error);
            GssError::new(format!("cannot load {FILE_NAME} ({cause})"))
                .or_advise("install MIT Kerberos, which is the package libgssapi-krb5-2 or krb5-libs")
        })
    }

    fn output(&'static self) -> Output {
        Output {
            length: 0,
            bytes: null_mut(),
            library: self,
        }
    }

    fn no_name(&self) -> Handle {
        Handle {
            raw: null_mut(),
            release: self.gss_release_name,
        }
    }

    /// Runs a function with a place for its minor status. Returns false if the exchange needs another token.
    fn call(&'static self, function: impl FnOnce(Status) -> u32) -> Result<bool, GssError> {
        let mut minor = 0;
        let major = function(&mut minor);
        if [COMPLETE, CONTINUE_NEEDED].contains(&major) {
            return Ok(major == COMPLETE);
        }
        // The library uses these codes for a minor status of 0.
        const PLACEHOLDERS: std::ops::Range<u32> = 100_000..101_000;
        let (status, kind) = if minor == 0 || PLACEHOLDERS.contains(&minor) {
            (major, MAJOR_STATUS)
        } else {
            (minor, MINOR_STATUS)
        };
        let mut text = self.output();
        unsafe { (self.gss_display_status)(&mut 0, status, kind, null(), &mut 0, &mut text) };
        Err(GssError::from_status(
            minor,
            String::from_utf8_lossy(&text.to_vec()).into_owned(),
        ))
    }

    fn import_name(&'static self, text: &str, name_type: &'static [u8]) -> Result<Handle, GssError> {
        let mut name = self.no_name();
        self.call(|minor| unsafe {
            (self.gss_import_name)(
                minor,
                &Slice::new(text.as_bytes()),
                &Slice::new(name_type),
                &mut name.raw,
            )
        })?;
        Ok(name)
    }

    /// Acquires the credential for an exchange. `store` names the keytab and the ticket cache.
    pub(super) fn new_context(
        &'static self,
        usage: Usage,
        principal: Option<&str>,
        store: &[(&CStr, CString)],
    ) -> Result<Context, GssError> {
        let name = match principal {
            Some(principal) => self.import_name(principal, PRINCIPAL_NAME_TYPE)?,
            None => self.no_name(),
        };
        let pairs = Vec::from_iter(store.iter().map(|(key, value)| [key.as_ptr(), value.as_ptr()]));
        let set = Slice::new(&pairs);
        let store = if pairs.is_empty() { null() } else { &raw const set };
        let mechanisms = [Slice::new(KERBEROS_MECHANISM)];
        let mut credential = Handle {
            raw: null_mut(),
            release: self.gss_release_cred,
        };
        self.call(|minor| unsafe {
            (self.gss_acquire_cred_from)(
                minor,
                name.raw,
                INDEFINITE,
                &Slice::new(&mechanisms),
                usage as c_int,
                store,
                &mut credential.raw,
                null_mut(),
                &mut 0,
            )
        })?;
        Ok(Context {
            library: self,
            raw: null_mut(),
            credential,
        })
    }

    fn with_krb5<T>(&self, work: impl FnOnce(Raw) -> Option<T>) -> Option<T> {
        let mut context = null_mut();
        if unsafe { (self.krb5_init_context)(&mut context) } != 0 {
            return None;
        }
        let result = work(context);
        unsafe { (self.krb5_free_context)(context) };
        result
    }

    /// Returns `default_realm` of krb5.conf.
    pub(super) fn default_realm(&self) -> Option<String> {
        // SAFETY: after a success, `realm` is a C string until it is freed.
        self.with_krb5(|context| unsafe {
            let mut realm = null_mut();
            if (self.krb5_get_default_realm)(context, &mut realm) != 0 {
                return None;
            }
            let text = CStr::from_ptr(realm).to_string_lossy().into_owned();
            (self.krb5_free_default_realm)(context, realm);
            Some(text)
        })
    }

    /// Deletes a ticket cache, if it exists.
    pub(super) fn destroy_cache(&self, name: &CStr) {
        // SAFETY: destroying a cache also releases its handle.
        self.with_krb5(|context| unsafe {
            let mut cache = null_mut();
            if (self.krb5_cc_resolve)(context, name.as_ptr(), &mut cache) != 0 {
                return None;
            }
            Some((self.krb5_cc_destroy)(context, cache))
        });
    }
}

impl Context {
    /// Returns the next token for `SERVICE@HOST`, and true once that server has proved its identity.
    pub(super) fn initiate(&mut self, service: &str, token: &[u8]) -> Result<(Vec<u8>, bool), GssError> {
        let library = self.library;
        let target = library.import_name(service, SERVICE_NAME_TYPE)?;
        let flags = MUTUAL_FLAG | SEQUENCE_FLAG | INTEGRITY_FLAG;
        let mut output = library.output();
        let is_complete = library.call(|minor| unsafe {
            (library.gss_init_sec_context)(
                minor,
                self.credential.raw,
                &mut self.raw,
                target.raw,
                &Slice::new(KERBEROS_MECHANISM),
                flags,
                0,
                null_mut(),
                &Slice::new(token),
                null_mut(),
                &mut output,
                null_mut(),
                null_mut(),
            )
        })?;
        Ok((output.to_vec(), is_complete))
    }

    /// Verifies a client's first token. Returns the reply, which may be empty, and the client's principal.
    pub(super) fn accept(&mut self, token: &[u8]) -> Result<(Vec<u8>, String), GssError> {
        let library = self.library;
        let mut client = library.no_name();
        let mut output = library.output();
        let mut flags = 0;
        let is_complete = library.call(|minor| unsafe {
            (library.gss_accept_sec_context)(
                minor,
                &mut self.raw,
                self.credential.raw,
                &Slice::new(token),
                null_mut(),
                &mut client.raw,
                null_mut(),
                &mut output,
                &mut flags,
                null_mut(),
                null_mut(),
            )
        })?;
        if !is_complete || flags & ANONYMOUS_FLAG != 0 {
            return Err(GssError::new("the first token does not identify the client"));
        }
        let mut name = library.output();
        library
            .call(|minor| unsafe { (library.gss_display_name)(minor, client.raw, &mut name, null_mut()) })?;
        let name = String::from_utf8(name.to_vec())
            .map_err(|_| GssError::new("the principal is not valid UTF-8"))?;
        Ok((output.to_vec(), name))
    }

    /// Adds an integrity check to a message.
    pub(super) fn wrap(&mut self, message: &[u8]) -> Result<Vec<u8>, GssError> {
        let library = self.library;
        let mut output = library.output();
        library.call(|minor| unsafe {
            (library.gss_wrap)(
                minor,
                self.raw,
                0,
                0,
                &Slice::new(message),
                null_mut(),
                &mut output,
            )
        })?;
        Ok(output.to_vec())
    }

    /// Verifies a token of the peer, and returns its message.
    pub(super) fn verify(&mut self, token: &[u8]) -> Result<Vec<u8>, GssError> {
        // Some versions of the library rotate the token in place.
        let mut copy = token.to_vec();
        let input = Slice {
            count: copy.len(),
            items: copy.as_mut_ptr().cast_const(),
            lifetime: PhantomData,
        };
        let library = self.library;
        let mut output = library.output();
        library.call(|minor| unsafe {
            (library.gss_unwrap)(minor, self.raw, &input, &mut output, null_mut(), null_mut())
        })?;
        Ok(output.to_vec())
    }
}
