//! The admin socket, and the commands that the process handles without the core.

pub(crate) mod asok;
pub(crate) mod counters;
pub(crate) mod endpoints;
pub(crate) mod mgr_report;
pub(crate) mod option_commands;
pub(crate) mod process;
