//! Sets of named bits, for the flags of maps, pools and OSDs.

/// Declares a flag set: a newtype over an integer whose constants have Ceph's names.
macro_rules! bits {
    (
        $(#[$doc:meta])* $name:ident($int:ty) { $( $(#[$bit_doc:meta])* $bit:ident = $value:expr, $text:literal; )* }
    ) => {
        $(#[$doc])*
        #[derive(
            Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash,
            ::mon_types::encode::Encode, ::mon_types::encode::Decode,
        )]
        pub struct $name(pub $int);

        impl $name {
            $( $(#[$bit_doc])* pub const $bit: Self = Self($value); )*

            const NAMES: &[(Self, &'static str)] = &[$( (Self::$bit, $text) ),*];

            /// Whether all bits of `other` are set.
            #[must_use]
            pub fn contains(self, other: Self) -> bool {
                self.0 & other.0 == other.0
            }

            /// Whether any bit of `other` is set.
            #[must_use]
            pub fn intersects(self, other: Self) -> bool {
                self.0 & other.0 != 0
            }

            /// Whether no bit is set.
            #[must_use]
            pub fn is_empty(self) -> bool {
                self.0 == 0
            }

            /// Returns this set with the bits of `other` set.
            #[must_use]
            pub const fn with(self, other: Self) -> Self {
                Self(self.0 | other.0)
            }

            /// Returns this set with the bits of `other` cleared.
            #[must_use]
            pub const fn without(self, other: Self) -> Self {
                Self(self.0 & !other.0)
            }

            /// Returns the names of the set bits, lowest first. Unnamed bits are omitted.
            pub fn names(self) -> impl Iterator<Item = &'static str> {
                Self::NAMES.iter().filter(move |(bit, _)| self.contains(*bit)).map(|(_, name)| *name)
            }

            /// Looks up a bit by its name in Ceph.
            #[must_use]
            pub fn from_name(name: &str) -> Option<Self> {
                Self::NAMES.iter().find(|(_, text)| *text == name).map(|(bit, _)| *bit)
            }
        }

        impl ::std::fmt::Display for $name {
            /// Formats the names, separated by commas.
            fn fmt(&self, f: &mut ::std::fmt::Formatter<'_>) -> ::std::fmt::Result {
                f.write_str(&self.names().collect::<Vec<_>>().join(","))
            }
        }
    };
}
pub(crate) use bits;
