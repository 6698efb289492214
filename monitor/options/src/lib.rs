//! Ceph's configuration database without a monitor: which options there are, what their values may be, who gets which
//! settings, what a change writes, and what the `config` commands print.
//!
//! Everything follows the release whose monitors are imitated, to the byte where scripts or other monitors can see it.
//! ```
//! use std::collections::BTreeMap;
//! use mon_options::{Database, Entity, Options, Pending, set};
//! use mon_types::release::Release;
//!
//! let options = Options::new(Release::Tentacle);
//! let (key, text) = set(&options, "osd/class:ssd", "osd memory target", "6G", false)?;
//! assert_eq!((key.as_str(), text.as_str()), ("osd/class:ssd/osd_memory_target", "6442450944"));
//!
//! let database = Database::load(BTreeMap::from([(key, text)]), &options);
//! let nowhere = BTreeMap::new();
//! let osd = Entity { name: "osd.3", location: &nowhere, device_class: "ssd", crush_types: &BTreeMap::new() };
//! assert_eq!(database.values(&osd)["osd_memory_target"], "6442450944");
//! # Ok::<(), mon_options::Refused>(())
//! ```

mod change;
mod command;
mod conf;
mod database;
mod lock_out;
mod module;
pub mod opt;
mod row;
pub mod show;
mod spec;
mod table;
mod target;
pub mod value;

pub use change::{ChangeSet, Pending, history_prefix};
pub use command::{Assimilated, Code, Refused, assimilate, entity, no_such_version, rm, set};
pub use conf::{BadConf, Conf, parse as parse_conf};
pub use database::{Database, Effective, Entity, PREFIX, Setting};
pub use lock_out::locks_out;
pub use module::{ModuleOption, Options};
pub use opt::{Support, no_effect_notice, row, rows, support, without_effect};
pub use row::{Group, Key, Kind, Row, Update, Value, flag_name, variable_name};
pub use spec::{Level, OptionFlags, OptionSpec, OptionType};
pub use table::Table;
pub use target::{GLOBAL, Mask, Target, UnknownTarget, option_name};
