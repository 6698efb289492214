//! Copy-on-write lists and maps.
//!
//! A cluster creates a new OSDMap for every change, and a monitor holds several at a time. Both collections are
//! split into chunks that clones share: a clone costs one reference count, and a change copies one chunk and the
//! list of chunks.

mod list;
mod map;

pub use list::SharedList;
pub use map::SharedMap;
