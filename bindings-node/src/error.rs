//! Errors as results. TypeScript throws them, as the right class and with the caller's stack.

use napi::bindgen_prelude::{BigInt, Either3, Env, Object, ToNapiValue};
use napi::sys;
use napi_derive::napi;
use zkcoord::{ArgumentValue, Error, ErrorCode};

/// The outcome of a call: `{ value }` or `{ code, message, argument }` in JavaScript, as native.header.txt declares it.
pub struct Outcome<T>(pub zkcoord::Result<T>);

impl<T> Outcome<T> {
    /// Makes an outcome of a function, so that its body can use `?`.
    pub(crate) fn attempt(body: impl FnOnce() -> zkcoord::Result<T>) -> Outcome<T> {
        Outcome(body())
    }

    /// Makes an outcome only of an error, which spares a frequent call an object.
    pub(crate) fn failure(result: zkcoord::Result<T>) -> Option<Outcome<T>> {
        result.is_err().then_some(Outcome(result))
    }
}

impl<T: ToNapiValue> ToNapiValue for Outcome<T> {
    unsafe fn to_napi_value(env: sys::napi_env, outcome: Self) -> napi::Result<sys::napi_value> {
        let mut object = Object::new(&Env::from_raw(env))?;
        match outcome.0 {
            Ok(value) => object.set("value", value)?,
            Err(error) => {
                object.set("code", js_code(error.code()))?;
                object.set("message", message(&error))?;
                object.set("unreachable", error.is_unreachable())?;
                if let Some(wait) = error.retry_after() {
                    object.set("retryAfter", wait.as_millis() as f64)?;
                }
                if let Some(argument) = error.argument() {
                    object.set("argument", Argument::from(argument))?;
                }
            }
        }
        // SAFETY: `env` is the one given to us, and the object was just made in it.
        unsafe { Object::to_napi_value(env, object) }
    }
}

/// The argument that an error is about.
#[napi(object, object_from_js = false)]
pub struct Argument {
    /// The name in camel case.
    pub name: String,
    /// The value; a duration in milliseconds.
    #[napi(ts_type = "string | number | bigint")]
    pub value: Either3<String, f64, BigInt>,
    /// Core's `ArgumentKind`, by its name.
    #[napi(ts_type = "'range' | 'value'")]
    pub kind: &'static str,
}

impl From<&zkcoord::Argument> for Argument {
    fn from(argument: &zkcoord::Argument) -> Argument {
        let value = match argument.value() {
            ArgumentValue::Text(text) => Either3::A(text.clone()),
            ArgumentValue::Integer(number) => match i64::try_from(*number) {
                Ok(safe) if safe.unsigned_abs() < 1 << 53 => Either3::B(safe as f64),
                _ => Either3::C(BigInt::from(*number)),
            },
            ArgumentValue::Duration(time) => Either3::B(time.as_secs_f64() * 1000.0),
            // The core has no other kinds.
            other => Either3::A(other.to_string()),
        };
        Argument { name: camel_case(argument.name()), value, kind: argument.kind().name() }
    }
}

/// Returns the message, with the name of the argument as it is in JavaScript.
fn message(error: &Error) -> String {
    let name = error.argument().map_or("", |argument| argument.name());
    match error.message().strip_prefix(name) {
        Some(rest) => camel_case(name) + &with_js_option(rest),
        None => error.message().to_owned(),
    }
}

/// Returns the text, with the option or function that it ends in as it is called in JavaScript.
pub(crate) fn with_js_option(text: &str) -> String {
    let respelled = |end: &&str| Some(text.strip_suffix(end)?.to_owned() + &camel_case(end));
    [" than max_hold", " with key_path"].iter().find_map(respelled).unwrap_or_else(|| text.to_owned())
}

fn camel_case(name: &str) -> String {
    let mut words = name.split('_');
    let first = words.next().unwrap_or_default().to_owned();
    words.fold(first, |name, word| {
        let (initial, rest) = word.split_at(word.len().min(1));
        name + &initial.to_uppercase() + rest
    })
}

/// One row of the core's error table.
#[napi(object)]
pub struct ErrorRow {
    /// The stable code, for example `ERR_ZKCOORD_TIMEOUT`.
    pub code: String,
    /// The name of the class in Python; the class of this package ends in `Error`.
    pub class: String,
    /// The condition that it reports.
    pub meaning: String,
}

/// Returns the core's error table, with which the tests compare the classes.
#[napi]
pub fn error_table() -> Vec<ErrorRow> {
    let row = |code: &ErrorCode| ErrorRow {
        code: js_code(*code),
        class: code.class().to_owned(),
        meaning: code.meaning().to_owned(),
    };
    ErrorCode::ALL.iter().map(row).collect()
}

fn js_code(code: ErrorCode) -> String {
    format!("ERR_ZKCOORD_{code}")
}
