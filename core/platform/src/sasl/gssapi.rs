//! The calls of the GSS-API (RFC 2744) that a login needs. The library is loaded when it is first used, so a program needs it only for
//! Kerberos, and a build never does.

use std::error::Error;
use std::ffi::{c_char, c_int, c_void};
use std::mem::ManuallyDrop;
use std::ptr::{null, null_mut};

use libloading::Library;

const LIBRARY: &str = "libgssapi_krb5.so.2";

const KERBEROS: &[u8] = b"\x2a\x86\x48\x86\xf7\x12\x01\x02\x02";
const HOST_BASED_SERVICE: &[u8] = b"\x2a\x86\x48\x86\xf7\x12\x01\x02\x01\x04";

const COMPLETE: u32 = 0;
const INITIATE: c_int = 1;
const INTEGRITY: u32 = 32;
const MAJOR_STATUS: c_int = 1;
const MINOR_STATUS: c_int = 2;

/// `KRB5_KDC_UNREACH`, `KRB5_REALM_CANT_RESOLVE` and `KRB5KDC_ERR_SVC_UNAVAILABLE`.
const KDC_UNREACHABLE: [i32; 3] = [-1_765_328_228, -1_765_328_164, -1_765_328_355];

/// The reason why there is no ticket.
#[derive(Debug)]
pub struct KerberosError {
    /// The library's explanation.
    pub text: String,
    /// True if no KDC answered, so that another attempt may succeed.
    pub is_unreachable: bool,
}

/// The tickets that a login may use.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Tickets {
    /// Those of the default cache, which a client keytab refreshes when they are old.
    Refreshed,
    /// Those of the default cache as they are.
    Cached,
}

/// Loads the library of MIT Kerberos.
///
/// # Errors
/// The loader's explanation, if it is not installed.
pub fn load_kerberos() -> Result<(), String> {
    Functions::load().map(drop)
}

/// A name, a context, credentials or channel bindings.
type Handle = *mut c_void;

#[repr(C)]
struct Buffer {
    length: usize,
    value: *const u8,
}

impl Buffer {
    const EMPTY: Buffer = Buffer { length: 0, value: null() };

    fn of(bytes: &[u8]) -> Buffer {
        Buffer { length: bytes.len(), value: bytes.as_ptr() }
    }
}

#[repr(C)]
struct Oid {
    length: u32,
    elements: *const u8,
}

impl Oid {
    fn of(bytes: &'static [u8]) -> Oid {
        Oid { length: bytes.len() as u32, elements: bytes.as_ptr() }
    }
}

#[repr(C)]
struct OidSet<'a> {
    count: usize,
    elements: &'a Oid,
}

/// Says where credentials are stored, by pairs of a key and a value.
#[repr(C)]
struct Store<'a> {
    count: u32,
    elements: &'a [*const c_char; 2],
}

/// Each function returns a major status, and its first argument gets a minor one.
struct Functions {
    import_name: unsafe extern "C" fn(&mut u32, &Buffer, &Oid, &mut Handle) -> u32,
    release_name: unsafe extern "C" fn(&mut u32, &mut Handle) -> u32,
    acquire_cred_from: AcquireCredFrom,
    release_cred: unsafe extern "C" fn(&mut u32, &mut Handle) -> u32,
    init_sec_context: InitSecContext,
    delete_sec_context: unsafe extern "C" fn(&mut u32, &mut Handle, *mut Buffer) -> u32,
    wrap: unsafe extern "C" fn(&mut u32, Handle, c_int, u32, &Buffer, *mut c_int, &mut Buffer) -> u32,
    unwrap: unsafe extern "C" fn(&mut u32, Handle, &Buffer, &mut Buffer, *mut c_int, *mut u32) -> u32,
    display_status: unsafe extern "C" fn(&mut u32, u32, c_int, *const Oid, &mut u32, &mut Buffer) -> u32,
    release_buffer: unsafe extern "C" fn(&mut u32, &mut Buffer) -> u32,
}

/// An extension of MIT Kerberos 1.11.
type AcquireCredFrom = unsafe extern "C" fn(
    minor: &mut u32,
    name: Handle,
    lifetime: u32,
    mechanisms: &OidSet<'_>,
    usage: c_int,
    store: &Store<'_>,
    credentials: &mut Handle,
    actual_mechanisms: *mut Handle,
    actual_lifetime: *mut u32,
) -> u32;

type InitSecContext = unsafe extern "C" fn(
    minor: &mut u32,
    credentials: Handle,
    context: &mut Handle,
    target: Handle,
    mechanism: &Oid,
    flags: u32,
    lifetime: u32,
    channel_bindings: Handle,
    input: *const Buffer,
    actual_mechanism: *mut *const Oid,
    output: &mut Buffer,
    actual_flags: *mut u32,
    actual_lifetime: *mut u32,
) -> u32;

impl Functions {
    /// Asks the loader each time, which is cheap. A lock around a cache could be inherited by a child of fork().
    fn load() -> Result<Functions, String> {
        // SAFETY: the library may be loaded by any thread, the types are those of RFC 2744, and it is never unloaded.
        let load = || unsafe {
            let library = ManuallyDrop::new(Library::new(LIBRARY)?);
            Ok(Functions {
                import_name: *library.get("gss_import_name")?,
                release_name: *library.get("gss_release_name")?,
                acquire_cred_from: *library.get("gss_acquire_cred_from")?,
                release_cred: *library.get("gss_release_cred")?,
                init_sec_context: *library.get("gss_init_sec_context")?,
                delete_sec_context: *library.get("gss_delete_sec_context")?,
                wrap: *library.get("gss_wrap")?,
                unwrap: *library.get("gss_unwrap")?,
                display_status: *library.get("gss_display_status")?,
                release_buffer: *library.get("gss_release_buffer")?,
            })
        };
        load().map_err(|error: libloading::Error| error.source().unwrap_or(&error).to_string())
    }

    /// Returns the status of `call`, and the bytes that it has put into an empty buffer.
    ///
    /// # Safety
    /// Only the library may fill the buffer.
    unsafe fn output(&self, call: impl FnOnce(&mut Buffer) -> u32) -> (u32, Vec<u8>) {
        let mut buffer = Buffer::EMPTY;
        let major = call(&mut buffer);
        if buffer.value.is_null() {
            return (major, Vec::new());
        }
        // SAFETY: the library has allocated so many bytes, and they are released once.
        unsafe {
            let bytes = std::slice::from_raw_parts(buffer.value, buffer.length).to_vec();
            (self.release_buffer)(&mut 0, &mut buffer);
            (major, bytes)
        }
    }

    /// Returns the default credentials with an empty client keytab, so that the library cannot try to refresh them.
    fn cached_credentials(&self) -> Result<Handle, KerberosError> {
        let (mut minor, mut credentials) = (0, null_mut());
        let mechanisms = OidSet { count: 1, elements: &Oid::of(KERBEROS) };
        let store =
            Store { count: 1, elements: &[c"client_keytab".as_ptr(), c"MEMORY:zkcoord-empty".as_ptr()] };
        // SAFETY: both sets have one element and are only read, and each null is an optional argument.
        let major = unsafe {
            (self.acquire_cred_from)(
                &mut minor,
                null_mut(),
                0,
                &mechanisms,
                INITIATE,
                &store,
                &mut credentials,
                null_mut(),
                null_mut(),
            )
        };
        if major == COMPLETE { Ok(credentials) } else { Err(self.error(major, minor)) }
    }

    /// Explains a failure. Only the thread of the failed call gets the details.
    fn error(&self, major: u32, minor: u32) -> KerberosError {
        let (status, kind) = if minor == 0 { (major, MAJOR_STATUS) } else { (minor, MINOR_STATUS) };
        // SAFETY: a null mechanism is the default one.
        let (_, text) =
            unsafe { self.output(|text| (self.display_status)(&mut 0, status, kind, null(), &mut 0, text)) };
        let text = String::from_utf8_lossy(&text).into_owned();
        KerberosError { text, is_unreachable: KDC_UNREACHABLE.contains(&(minor as i32)) }
    }
}

/// A security context with one server.
pub(crate) struct Context {
    functions: Functions,
    handle: Handle,
    /// Null for the default credentials.
    credentials: Handle,
}

// SAFETY: a context belongs to no thread, and only one uses it at a time.
unsafe impl Send for Context {}

impl Context {
    /// Makes a context for a target like `zookeeper@zk1` from the default credentials, and the message that has its ticket. Without
    /// mutual authentication the context is complete at once, so that no later call reads a file or asks DNS.
    pub(crate) fn initiate(target: &str, tickets: Tickets) -> Result<(Context, Vec<u8>), KerberosError> {
        let functions = Functions::load().map_err(|text| KerberosError { text, is_unreachable: false })?;
        let credentials =
            if tickets == Tickets::Cached { functions.cached_credentials()? } else { null_mut() };
        let mut context = Context { functions, handle: null_mut(), credentials };
        let Context { functions, handle, .. } = &mut context;
        let (mut minor, mut name) = (0, null_mut());
        let (target, kind) = (Buffer::of(target.as_bytes()), Oid::of(HOST_BASED_SERVICE));
        // SAFETY: the library copies the target.
        let major = unsafe { (functions.import_name)(&mut minor, &target, &kind, &mut name) };
        if major != COMPLETE {
            return Err(functions.error(major, minor));
        }
        // SAFETY: the name and the credentials are valid, and each null is an optional argument.
        let (major, message) = unsafe {
            functions.output(|message| {
                (functions.init_sec_context)(
                    &mut minor,
                    credentials,
                    handle,
                    name,
                    &Oid::of(KERBEROS),
                    INTEGRITY,
                    0,
                    null_mut(),
                    null(),
                    null_mut(),
                    message,
                    null_mut(),
                    null_mut(),
                )
            })
        };
        let error = (major != COMPLETE).then(|| functions.error(major, minor));
        // SAFETY: the context has a copy of the name.
        unsafe { (functions.release_name)(&mut 0, &mut name) };
        error.map_or(Ok((context, message)), Err)
    }

    /// Returns the contents of a message, if the server has signed it.
    pub(crate) fn verify(&mut self, message: &[u8]) -> Option<Vec<u8>> {
        let (Context { functions, handle, .. }, message) = (self, Buffer::of(message));
        // SAFETY: the context is complete, the message is only read, and each null is an optional argument.
        let (major, contents) = unsafe {
            functions.output(|out| (functions.unwrap)(&mut 0, *handle, &message, out, null_mut(), null_mut()))
        };
        (major == COMPLETE).then_some(contents)
    }

    /// Returns a signed message with these contents.
    pub(crate) fn sign(&mut self, contents: &[u8]) -> Option<Vec<u8>> {
        let (Context { functions, handle, .. }, contents) = (self, Buffer::of(contents));
        // SAFETY: as in `verify`.
        let (major, message) = unsafe {
            functions.output(|out| (functions.wrap)(&mut 0, *handle, 0, 0, &contents, null_mut(), out))
        };
        (major == COMPLETE).then_some(message)
    }
}

impl Drop for Context {
    fn drop(&mut self) {
        if !self.handle.is_null() {
            // SAFETY: the library has made the context, and it is not used again.
            unsafe { (self.functions.delete_sec_context)(&mut 0, &mut self.handle, null_mut()) };
        }
        if !self.credentials.is_null() {
            // SAFETY: the library has made the credentials, and they are not used again.
            unsafe { (self.functions.release_cred)(&mut 0, &mut self.credentials) };
        }
    }
}
