//! The argument that an operation refused, as fields, so that each language can show it in its own way.

use std::borrow::Cow;
use std::fmt;
use std::path;
use std::time::Duration;

use super::units::{TimeUnit, in_unit};

/// The argument that an error with the code `INVALID_ARGUMENT` is about.
///
/// # Examples
/// ```
/// use zkcoord::{ArgumentKind, Error};
///
/// let error = Error::invalid_argument("permits", 0, "must be at least 1");
/// let argument = error.argument().unwrap();
/// assert_eq!((argument.name(), argument.kind()), ("permits", ArgumentKind::Range));
/// ```
#[derive(Clone, Debug, PartialEq)]
pub struct Argument {
    name: Box<str>,
    value: ArgumentValue,
}

/// The value of an [`Argument`].
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub enum ArgumentValue {
    /// A text, such as a path.
    Text(String),
    /// An integer, such as a number of permits.
    Integer(i128),
    /// A duration, such as a timeout.
    Duration(Duration),
}

/// The kind of mistake in an [`Argument`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ArgumentKind {
    /// A number or a duration is out of its range.
    Range,
    /// A text is not acceptable.
    Value,
}

impl Argument {
    pub(super) fn new(name: &str, value: ArgumentValue) -> Argument {
        Argument { name: name.into(), value }
    }

    /// Returns the name, as Rust and Python spell it.
    ///
    /// # Examples
    /// ```
    /// let error = zkcoord::Error::invalid_argument("path", "a", "must start with \"/\"");
    /// assert_eq!(error.argument().unwrap().name(), "path");
    /// ```
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns the value. Never a secret.
    ///
    /// # Examples
    /// ```
    /// use zkcoord::{ArgumentValue, Error};
    ///
    /// let error = Error::invalid_argument("permits", 0, "must be at least 1");
    /// assert_eq!(*error.argument().unwrap().value(), ArgumentValue::Integer(0));
    /// ```
    pub fn value(&self) -> &ArgumentValue {
        &self.value
    }

    /// Returns the kind of mistake.
    ///
    /// # Examples
    /// ```
    /// use zkcoord::{ArgumentKind, Error};
    ///
    /// let error = Error::invalid_argument("path", "a", "must start with \"/\"");
    /// assert_eq!(error.argument().unwrap().kind(), ArgumentKind::Value);
    /// ```
    pub fn kind(&self) -> ArgumentKind {
        match self.value {
            ArgumentValue::Text(_) => ArgumentKind::Value,
            ArgumentValue::Integer(_) | ArgumentValue::Duration(_) => ArgumentKind::Range,
        }
    }
}

impl ArgumentKind {
    /// Returns the name that other languages show: `range` or `value`.
    ///
    /// # Examples
    /// ```
    /// assert_eq!(zkcoord::ArgumentKind::Range.name(), "range");
    /// ```
    pub const fn name(self) -> &'static str {
        match self {
            ArgumentKind::Range => "range",
            ArgumentKind::Value => "value",
        }
    }
}

/// Writes durations in the unit that [`TimeUnit::use_in_messages`] set.
impl fmt::Display for ArgumentValue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ArgumentValue::Text(text) => f.write_str(text),
            ArgumentValue::Integer(number) => write!(f, "{number}"),
            ArgumentValue::Duration(time) => f.write_str(&in_unit(*time, TimeUnit::current())),
        }
    }
}

macro_rules! from {
    ($($type:ty => $make:expr;)*) => {
        $(impl From<$type> for ArgumentValue {
            fn from(value: $type) -> ArgumentValue {
                $make(value)
            }
        })*
    };
}

from! {
    String => ArgumentValue::Text;
    &str => |text: &str| ArgumentValue::Text(text.to_owned());
    &String => |text: &String| ArgumentValue::Text(text.clone());
    // These casts are lossless, because `usize` and `isize` have at most 64 bits.
    usize => |number| ArgumentValue::Integer(number as i128);
    isize => |number| ArgumentValue::Integer(number as i128);
    i128 => ArgumentValue::Integer;
    Duration => ArgumentValue::Duration;
}

/// Converts each of these types in the same way.
macro_rules! from_each {
    ($($type:ty),* => $make:expr) => {
        from! { $($type => $make;)* }
    };
}

from_each!(i8, i16, i32, i64, u8, u16, u32, u64 => |number| ArgumentValue::Integer(i128::from(number)));

// Accept the standard library's common `Display` types as text, because callers of the public `Error::invalid_argument` rely on
// passing them. A blanket impl for `Display` would conflict with the impls above.
from_each!(bool, char, f32, f64, u128, Box<str>, Cow<'_, str>, fmt::Arguments<'_>, path::Display<'_>, &dyn fmt::Display => text);
from_each!(&i32, &i64, &u32, &u64, &usize, &&str => text);

fn text(value: impl fmt::Display) -> ArgumentValue {
    ArgumentValue::Text(value.to_string())
}
