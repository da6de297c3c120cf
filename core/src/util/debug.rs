//! Short `Debug` output for public handles. A derived one would print the state of the whole client.

/// Implements `Debug` with only these fields. Each is a field of the struct, or `name = function` for a value computed from it.
macro_rules! debug_fields {
    ($type:ident $(, $field:ident $(= $get:expr)?)*) => {
        impl std::fmt::Debug for $type {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                f.debug_struct(stringify!($type))
                    $(.field(stringify!($field), &debug_fields!(@value self, $field $(, $get)?)))*
                    .finish_non_exhaustive()
            }
        }
    };
    (@value $this:ident, $field:ident) => { $this.$field };
    (@value $this:ident, $field:ident, $get:expr) => { $get($this) };
}

pub(crate) use debug_fields;
