//! Option definitions, parsing and validation. Needs no monitor and does no IO.
//!
//! * The monitor's own options: the table with typed keys ([`opt`]), and their values from all sources ([`Options`]).
//! * The parsers: [`conf`] for ceph.conf, [`CommandLine`], [`YamlConf`], [`hosts`] for addresses, [`value`] for the rest.
//! * The config database: Ceph's options by release ([`Schema`]), the settings of each entity ([`Database`]), the
//!   keys that a change writes, and the output of the `config` commands ([`show`]). It matches that release's
//!   ceph-mon byte for byte.
//!
//! ```
//! use std::collections::BTreeMap;
//! use mon_options::{Database, Entity, Schema, Pending, set};
//! use mon_types::release::Release;
//!
//! let options = Schema::new(Release::Tentacle);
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
mod command_line;
pub mod conf;
mod database;
mod flag;
pub mod hosts;
mod layers;
mod lock_out;
mod module;
pub mod opt;
mod row;
pub mod show;
mod source;
mod spec;
mod table;
mod target;
pub mod value;
mod yaml;

pub use change::{ChangeSet, Pending, history_prefix};
pub use command::{Assimilated, Code, Refused, assimilate, entity, no_such_version, rm, set, set_notice};
pub use command_line::CommandLine;
pub use conf::{BadConf, Conf, parse as parse_conf};
pub use database::{Database, Effective, Entity, PREFIX, Setting};
pub use flag::Flag;
pub use layers::{InvalidOption, MonName, Options};
pub use lock_out::locks_out;
pub use module::{ModuleOption, Schema};
pub use opt::{Support, no_effect_notice, row, rows, support, without_effect};
pub use row::{Group, Key, Kind, Row, Update, Value, flag_name, variable_name};
pub use source::{Source, Stored};
pub use spec::{Level, OptionFlags, OptionSpec, OptionType};
pub use table::Table;
pub use target::{GLOBAL, Mask, Target, UnknownTarget, option_name};
pub use yaml::{BadYaml, YamlConf};
