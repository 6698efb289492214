//! The modes of the simulator: which part of the monitor runs, and over which network.

use mon_core::monitor::Monitor;

use crate::minimize;
use crate::plan::Plan;
use crate::register::Registers;
use crate::run::{self, Report};

/// See the module documentation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Mode {
    /// The consensus alone, with registers instead of services.
    Consensus,
    /// The whole monitor, with users.
    Monitor,
    /// Either of these, with real sessions and frames between monitors.
    Wire,
    /// The whole monitor, with OSDs, managers and MDS daemons.
    Daemons,
}

impl Mode {
    pub const ALL: [Self; 4] = [Self::Consensus, Self::Monitor, Self::Wire, Self::Daemons];

    /// Returns the mode's name on the command line.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Consensus => "consensus",
            Self::Monitor => "monitor",
            Self::Wire => "wire",
            Self::Daemons => "daemons",
        }
    }

    /// Returns the plan of a seed in this mode.
    #[must_use]
    pub fn plan(self, seed: u64, events: u64) -> Plan {
        let plan = Plan::from_seed(seed, events);
        match self {
            Self::Consensus => plan.without_services(),
            Self::Monitor => plan.with_users(),
            Self::Wire => plan.with_frames(),
            Self::Daemons => plan.with_daemons(),
        }
    }

    /// Returns the number of events per run when searching for a planted bug.
    #[must_use]
    pub fn events_per_bug(self) -> u64 {
        match self {
            Self::Consensus => u64::MAX,
            Self::Monitor | Self::Wire => 3_000,
            Self::Daemons => 8_000,
        }
    }

    #[must_use]
    pub fn run(self, plan: Plan, readable: bool) -> Report {
        match plan.users {
            0 => run::run::<Registers>(plan, readable),
            _ => run::run::<Monitor>(plan, readable),
        }
    }

    /// Shrinks the faults of a plan that fails.
    #[must_use]
    pub fn minimize(self, plan: &Plan, failed: &Report) -> (Plan, Report) {
        match plan.users {
            0 => minimize::minimize::<Registers>(plan, failed),
            _ => minimize::minimize::<Monitor>(plan, failed),
        }
    }
}

impl std::str::FromStr for Mode {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let known = Self::ALL.into_iter().find(|mode| mode.name() == text);
        known.ok_or_else(|| format!("invalid mode '{text}': use consensus, monitor, wire or daemons"))
    }
}
