//! Ceph's OSDMap and CRUSH as values: encoding and decoding, applying incrementals, and queries for monitors,
//! clients and tools. The crate does no I/O and needs no monitor, only the bytes of a map.
//!
//! ```
//! use mon_osdmap::osd::OsdState;
//! use mon_osdmap::{Incremental, OsdId, OsdMap, Pending};
//! use mon_types::encode::{Decode, Encode};
//!
//! # fn main() -> Result<(), Box<dyn std::error::Error>> {
//! // `ceph osd getmap -o FILE` writes such bytes, and so does every monitor's store.
//! # let file = OsdMap::default().to_bytes();
//! let map = OsdMap::from_bytes(&file)?;
//! for (id, osd) in map.existing() {
//!     println!("osd.{id} is {} at {}", if osd.is_up() { "up" } else { "down" }, osd.addrs.client);
//! }
//!
//! // A change is an incremental. `Pending` shows its effect before it is applied.
//! let mut next = Incremental::after(&map);
//! next.new_max_osd = Some(1);
//! let mut pending = Pending::new(&map, &mut next);
//! pending.change_state(OsdId(0), OsdState::EXISTS.with(OsdState::NEW), OsdState::default());
//! assert!(pending.exists(OsdId(0)) && !map.exists(OsdId(0)));
//!
//! // Both maps stay valid, and share the memory of unchanged parts.
//! let after = map.apply(&next)?;
//! assert_eq!(after.existing().count(), map.existing().count() + 1);
//! # Ok(())
//! # }
//! ```
//!
//! Every daemon applies incrementals itself and compares the checksum of the result with [`Incremental::full_crc`],
//! so the encodings are byte-identical to those of Ceph 16, 18 and 20. A map's encoding depends on the peer's
//! features, see [`features`].

mod addrs;
mod apply;
mod balance;
mod bits;
pub mod blocklist;
pub mod crush;
mod diff;
mod dump;
pub mod features;
pub mod incremental;
pub mod map;
pub mod object;
pub mod osd;
mod pending;
pub mod placement;
pub mod pool;
pub mod shared;
mod snaps;
pub mod stretch;
mod text;
mod undo;
mod upmaps;

pub use apply::ApplyError;
pub use diff::{Change, Part};
pub use incremental::Incremental;
pub use map::OsdMap;
pub use mon_types::osd::{BadPgId, OsdId, PgId, PoolId};
pub use pending::Pending;
pub use snaps::SnapSet;
pub use text::Text;
pub use undo::{Undo, UndoError};
