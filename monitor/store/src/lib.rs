//! A monitor's store: the backend trait, and all store code that does not need RocksDB.
//!
//! A store holds `prefix -> key -> bytes` and knows nothing of what the keys mean. `mon-rocksdb` is the
//! backend that daemons run on; [`MemoryStore`] serves the tests and the simulator. Both pass
//! [`conformance`].

mod store;

mod cache;
mod changes;
mod disk;
mod memory;
mod order;
mod overlay;
mod view;
mod writer;

pub mod conformance;

pub use changes::Changes;
pub use disk::DiskSpace;
pub use memory::MemoryStore;
pub use mon_types::kv::Page;
pub use store::{CompactionCallback, Digest, KvStore};
pub use view::View;
pub use writer::{Round, WriteFailed, Writer};
