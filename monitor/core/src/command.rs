//! Parsing commands and printing output. Nothing here depends on a service.

pub mod arguments;
pub(crate) mod format;
pub(crate) mod lenient;
pub(crate) mod limits;
pub mod parsed;
pub mod raw;
pub mod reply;
pub mod signature;
pub mod socket;
mod strictness;
pub mod table;
pub(crate) mod timestamp;
pub(crate) mod units;
pub mod xml;
pub(crate) mod xml_names;
