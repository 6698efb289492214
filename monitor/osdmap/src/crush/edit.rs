//! CRUSH map edits for the `ceph osd crush ...` commands. The results are byte-identical to Ceph's.
//!
//! A failed edit may be partly applied: edit a copy of the map, and drop it on error.

mod classes;
mod insert;
mod location;
mod relocate;
mod remove;
mod revert;
mod rules;
mod shadows;
mod tunables;
mod weight_sets;
mod weights;

pub use location::{BadLocation, Location};
pub use rules::{ChooseStep, NewRule};
pub use weights::{WeightSets, fixed_weight};

/// The reason why an edit failed. The messages are ceph-mon's, some of which contain only the errno.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum EditError {
    /// A name has characters other than letters, digits and `-_.` (EINVAL).
    #[error("(22) Invalid argument")]
    BadName(String),
    /// The location has no bucket that could take the item (EINVAL).
    #[error("(22) Invalid argument")]
    BadLocation(Location),
    /// The item is already at that location (EINVAL).
    #[error("(22) Invalid argument")]
    AlreadyThere(i32),
    /// The edit does not apply to this kind of item (EINVAL).
    #[error("(22) Invalid argument")]
    WrongKind(i32),
    /// The tunables allow no algorithm for a new bucket (EINVAL).
    #[error("(22) Invalid argument")]
    NoAlgorithm,
    /// All items of a uniform bucket must have the same weight (EINVAL).
    #[error("(22) Invalid argument")]
    Uniform(i32),
    /// A tree bucket is at its item limit (ENOSPC).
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
    /// The hierarchy is nested too deeply, or has too many links (ELOOP).
    #[error("(40) Too many levels of symbolic links")]
    TooDeep(i32),
    /// A bucket with items cannot be removed (ENOTEMPTY).
    #[error("(39) Directory not empty")]
    NotEmpty(i32),
    /// A rule or a device class needs the bucket (EBUSY).
    #[error("(16) Device or resource busy")]
    InUse(i32),
    /// A weight is outside the range 0 to 32767 (EOVERFLOW).
    #[error("(75) Value too large for defined data type")]
    WeightTooLarge,

    /// The name of a new bucket is invalid (EINVAL).
    #[error("error setting bucket name to '{0}'")]
    BadBucketName(String),
    /// The type of a new bucket does not exist (EINVAL).
    #[error("type '{0}' does not exist")]
    NoBucketType(String),
    /// A bucket cannot have the device type (EINVAL).
    #[error("type '{0}' is for devices, not buckets")]
    DeviceType(String),

    /// Renaming: the new name is taken (EEXIST).
    #[error("dstname = '{0}' already exists")]
    RenameTaken(String),
    /// Renaming: the new name is invalid (EINVAL).
    #[error("dstname = '{0}' does not match [-_.0-9a-zA-Z]+")]
    RenameBad(String),
    /// Renaming: already done (EALREADY, which commands treat as success).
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
    /// Renaming: devices cannot be renamed (ENOTDIR).
    #[error("srcname = '{name}' is not a bucket because its id = {id} is >= 0")]
    RenameDevice {
        /// The device's name.
        name: String,
        /// The device ID.
        id: i32,
    },

    /// Another rule has the name (EEXIST).
    #[error("rule {0} exists")]
    RuleExists(String),
    /// The rule limit is reached (ENOSPC).
    #[error("failed to add rule {0} because (28) No space left on device")]
    TooManyRules(usize),
    /// There is no such rule (ENOENT).
    #[error("source rule name '{0}' does not exist")]
    NoRule(String),
    /// Renaming a rule: the new name is taken (EEXIST).
    #[error("destination rule name '{0}' already exists")]
    RuleNameTaken(String),
    /// The root of a new rule does not exist (ENOENT).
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
    /// A device already has another class (EBUSY).
    #[error(
        "osd.{device} has already bound to class '{has}', can not reset class to '{wanted}'; \
         use 'ceph osd crush rm-device-class <id>' to remove old class first"
    )]
    HasClass {
        /// The device ID.
        device: i32,
        /// The device's current class.
        has: String,
        /// The requested class.
        wanted: String,
    },
    /// Rules still use this class (EBUSY).
    #[error("class '{class}' still referenced by crush_rule(s): {rules}")]
    ClassInUse {
        /// The class.
        class: String,
        /// The rule names, quoted and separated by commas.
        rules: String,
    },

    /// The number of weights differs from the weight-set's positions, or the item is not found (ENOENT).
    #[error("{0}")]
    WeightSetPositions(String),
}

/// Whether a name is valid for an item, a type or a location.
#[must_use]
pub fn is_valid_name(name: &str) -> bool {
    !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte))
}
