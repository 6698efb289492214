//! The decision table of docs/internals/operator.md. Each row is a file, and rows are tried in the order below.

pub(crate) mod backoff;
pub(crate) mod backup;
pub(crate) mod fence_node;
pub(crate) mod migrate;
pub(crate) mod recreate;
pub(crate) mod replace;
pub(crate) mod unknown_member;

mod adopt;
mod bootstrap;
mod deleted_claim;
mod deletion;
mod drain;
mod expose;
mod fence;
mod free_node;
mod grow;
mod hibernate;
mod msgr1;
mod paused;
mod prepare;
mod quorum_lost;
mod readdress;
mod recover;
mod repair;
mod request;
mod resize;
mod restart;
mod restore;
mod rollback;
mod rotate_key;
mod shrink;
mod split_brain;
mod spread;
mod sweep;

pub(crate) use self::paused::report_only;
pub(crate) use self::prepare::next_correction;

use crate::decision::Row;
use crate::operation;
use crate::planner::{Choice, Planner};

type RowFn = fn(&mut Planner<'_>) -> Option<Choice>;

/// Rows that apply even while the cluster is paused.
pub(crate) const UNPAUSABLE_ROWS: [RowFn; 3] = [deletion::decide, fence::decide, split_brain::decide];

/// The remaining rows.
pub(crate) const REMAINING_ROWS: [RowFn; 29] = [
    prepare::decide,
    hibernate::decide,
    continue_bootstrap,
    adopt::decide,
    bootstrap::decide,
    recover::decide,
    free_node::decide,
    rollback::decide,
    resize::expand_full_volume,
    quorum_lost::decide,
    repair::decide,
    operation::proceed,
    recreate::decide,
    unknown_member::decide,
    request::decide,
    replace::decide,
    deleted_claim::decide,
    grow::decide,
    shrink::decide,
    readdress::decide,
    spread::decide,
    drain::decide,
    expose::decide,
    migrate::decide,
    restart::decide,
    msgr1::decide,
    resize::decide,
    sweep::decide,
    rotate_key::decide,
];

/// The rows after `operation::proceed` that do not depend on the rollout.
pub(crate) const ROWS_BESIDE_ROLLOUT: [RowFn; 15] = [
    recreate::decide,
    unknown_member::decide,
    request::decide,
    replace::decide,
    deleted_claim::decide,
    grow::decide,
    shrink::decide,
    readdress::decide,
    spread::decide,
    drain::decide,
    expose::decide,
    migrate::decide,
    resize::decide,
    sweep::decide,
    rotate_key::decide,
];

/// Runs the bootstrap operation ahead of the rows that require a quorum.
fn continue_bootstrap(p: &mut Planner<'_>) -> Option<Choice> {
    if p.status.bootstrapped { None } else { operation::proceed(p) }
}

/// Returns the choice of the first row that matches.
pub(crate) fn first_match(rows: &[RowFn], p: &mut Planner<'_>) -> Option<Choice> {
    rows.iter().find_map(|row| row(p))
}

/// Returns whether support objects may be corrected when this row has no action.
pub(crate) const fn allows_support_updates(row: Row) -> bool {
    match row {
        Row::Deletion | Row::NotInCharge | Row::Fence | Row::SplitBrain | Row::Paused | Row::Prepare => false,
        Row::Bootstrap
        | Row::Hibernate
        | Row::Adopt
        | Row::Recover
        | Row::Rollback
        | Row::Repair
        | Row::Migrate
        | Row::QuorumUnknown
        | Row::QuorumLost
        | Row::Operation
        | Row::Recreate
        | Row::UnknownMember
        | Row::Request
        | Row::Replace
        | Row::NoSpareNode
        | Row::DeletedClaim
        | Row::Grow
        | Row::Shrink
        | Row::Readdress
        | Row::Spread
        | Row::Drain
        | Row::Expose
        | Row::Restart
        | Row::Msgr1
        | Row::RotateKey
        | Row::Resize
        | Row::Sweep
        | Row::FenceNode
        | Row::Backup
        | Row::Idle => true,
    }
}
