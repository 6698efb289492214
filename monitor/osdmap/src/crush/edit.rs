//! Changes of a map, as the commands `ceph osd crush ...` make them: to the same bytes.
//!
//! A change that fails may have been made in part: give it a copy of the map, and drop that on an error.

mod classes;
mod insert;
mod location;
mod relocate;
mod remove;
mod rules;
mod shadows;
mod tunables;
mod weight_sets;
mod weights;

pub use location::{BadLocation, Location};
pub use rules::{ChooseStep, NewRule};
pub use weights::{WeightSets, fixed_weight};

/// Why a map cannot be changed in that way. The texts are those of stock monitors, which for some say no more
/// than the error's number.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum EditError {
    /// A name may have letters, digits and `-_.` (EINVAL).
    #[error("(22) Invalid argument")]
    BadName(String),
    /// The location has no bucket that could take the item (EINVAL).
    #[error("(22) Invalid argument")]
    BadLocation(Location),
    /// The item is there already (EINVAL).
    #[error("(22) Invalid argument")]
    AlreadyThere(i32),
    /// Not an item of the kind that can be changed so (EINVAL).
    #[error("(22) Invalid argument")]
    WrongKind(i32),
    /// The tunables allow no algorithm for a new bucket (EINVAL).
    #[error("(22) Invalid argument")]
    NoAlgorithm,
    /// All items of a uniform bucket must weigh the same (EINVAL).
    #[error("(22) Invalid argument")]
    Uniform(i32),
    /// A tree bucket can take no more items (ENOSPC).
    #[error("(28) No space left on device")]
    Full(i32),
    /// There is no such item (ENOENT).
    #[error("(2) No such file or directory")]
    NoItem(i32),
    /// Another item has the name (EEXIST).
    #[error("(17) File exists")]
    NameTaken(String),
    /// A bucket cannot be put under itself (ELOOP).
    #[error("(40) Too many levels of symbolic links")]
    Loop(i32),
    /// Nested too deeply, or linked too often (ELOOP).
    #[error("(40) Too many levels of symbolic links")]
    TooDeep(i32),
    /// A bucket with items cannot be removed (ENOTEMPTY).
    #[error("(39) Directory not empty")]
    NotEmpty(i32),
    /// A rule or a device class needs the bucket (EBUSY).
    #[error("(16) Device or resource busy")]
    InUse(i32),
    /// Weights are from 0 to 32767 (EOVERFLOW).
    #[error("(75) Value too large for defined data type")]
    WeightTooLarge,

    /// A new bucket cannot have such a name (EINVAL).
    #[error("error setting bucket name to '{0}'")]
    BadBucketName(String),
    /// There is no such type for a new bucket (EINVAL).
    #[error("type '{0}' does not exist")]
    NoBucketType(String),
    /// Buckets cannot have the devices' type (EINVAL).
    #[error("type '{0}' is for devices, not buckets")]
    DeviceType(String),

    /// Renaming: the new name is taken (EEXIST).
    #[error("dstname = '{0}' already exists")]
    RenameTaken(String),
    /// Renaming: the new name is none (EINVAL).
    #[error("dstname = '{0}' does not match [-_.0-9a-zA-Z]+")]
    RenameBad(String),
    /// Renaming: it has been done already (EALREADY, which commands take for success).
    #[error("srcname = '{from}' does not exist and dstname = '{to}' already exists")]
    RenameDone {
        /// The old name.
        from: String,
        /// The new name.
        to: String,
    },
    /// Renaming: there is no such item (ENOENT).
    #[error("srcname = '{0}' does not exist")]
    RenameMissing(String),
    /// Renaming: devices keep their names (ENOTDIR).
    #[error("srcname = '{name}' is not a bucket because its id = {id} is >= 0")]
    RenameDevice {
        /// The device's name.
        name: String,
        /// The device.
        id: i32,
    },

    /// Another rule has the name (EEXIST).
    #[error("rule {0} exists")]
    RuleExists(String),
    /// There is no room for another rule (ENOSPC).
    #[error("failed to add rule {0} because (28) No space left on device")]
    TooManyRules(usize),
    /// There is no such rule (ENOENT).
    #[error("source rule name '{0}' does not exist")]
    NoRule(String),
    /// Renaming a rule: the new name is taken (EEXIST).
    #[error("destination rule name '{0}' already exists")]
    RuleNameTaken(String),
    /// There is no item of this name to start a rule from (ENOENT).
    #[error("root item {0} does not exist")]
    NoRoot(String),
    /// There is no such type (EINVAL).
    #[error("unknown type {0}")]
    NoType(String),

    /// There is no such device class (EINVAL).
    #[error("device class {0} does not exist")]
    NoClass(String),
    /// The class has no devices under the root (EINVAL).
    #[error("root {root} has no devices with class {class}")]
    ClassNotUnderRoot {
        /// The root's name.
        root: String,
        /// The class.
        class: String,
    },
    /// A device has another class (EBUSY).
    #[error(
        "osd.{device} has already bound to class '{has}', can not reset class to '{wanted}'; \
         use 'ceph osd crush rm-device-class <id>' to remove old class first"
    )]
    HasClass {
        /// The device.
        device: i32,
        /// Its class.
        has: String,
        /// The class that it should get.
        wanted: String,
    },
    /// Rules take devices of this class (EBUSY).
    #[error("class '{class}' still referenced by crush_rule(s): {rules}")]
    ClassInUse {
        /// The class.
        class: String,
        /// The rules in quotes, with commas between them.
        rules: String,
    },

    /// An item has one weight for each place of the weight-set (ENOENT).
    #[error("{0}")]
    WeightSetPositions(String),
}

/// What names of items, types and locations may be.
#[must_use]
pub fn is_valid_name(name: &str) -> bool {
    !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte))
}
