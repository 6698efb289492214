//! Ceph's values and their encoding, without behaviour.
//!
//! Everything that a monitor stores or sends has a type here that decodes from and encodes to Ceph's format. The
//! crate makes no decisions, has no timers and does no I/O.

// The derive macros refer to this crate by its external name.
extern crate self as mon_types;

pub mod addr;
pub mod auth;
pub mod caps;
pub mod checksum;
pub mod columns;
pub mod command_desc;
pub mod compat_set;
pub mod connection_tracker;
pub mod crypto_key;
pub mod encode;
pub mod entity;
pub mod feature_map;
pub mod features;
pub mod fsmap;
pub mod health;
pub mod id;
pub mod input;
pub mod key_server;
pub mod keyring;
pub mod kv;
pub mod kv_delta;
pub mod log;
pub mod message;
pub mod metadata;
pub mod mgrmap;
pub mod mgrstat;
pub mod monmap;
pub mod nvmeof;
pub mod osd;
pub mod pgmap;
pub mod release;
pub mod results;
pub mod service_map;
pub mod tail;
pub mod text;
pub mod time;
