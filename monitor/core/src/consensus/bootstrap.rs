//! Bootstrap: leaves any quorum or election and probes the other monitors.

use crate::consensus::{Consensus, Outcome, Role};
use crate::cx::Cx;
use crate::effect::{Halt, Level};

impl Consensus {
    /// Starts over from probing.
    pub(crate) fn bootstrap(&mut self, cx: &mut Cx<'_>, why: &str) -> Result<(), Halt> {
        if self.is_sync_ending() {
            // The in-memory state still reflects the old store. A bootstrap follows as soon as the store is
            // readable again.
            return Ok(());
        }
        self.election_cause.record(why);
        cx.out.log(Level::Info, format!("probing for other monitors: {why}"));
        self.leave_quorum(cx);
        self.elector.withdraw();
        self.sync = None;
        self.role = Role::Probing;
        self.election_wanted = false;
        self.probe.reset();
        if self.is_disk_hung() {
            return Ok(());
        }
        if self.is_alone() {
            if self.marks.forced {
                self.cancel_forced_sync(cx, "this monitor is the only member");
            } else if self.may_vote() {
                self.with_elector(cx, |elector, cx, input| elector.win_alone(cx, input));
                return self.run_until_idle(cx);
            }
            return Ok(());
        }
        self.send_probes(cx)?;
        Ok(())
    }

    /// Whether this monitor is the only member of its monmap, so there is no peer to probe.
    fn is_alone(&self) -> bool {
        self.members.size() == 1 && self.members.me().is_some() && !self.marks.in_sync
    }

    /// Leaves the current quorum, if any.
    pub(crate) fn leave_quorum(&mut self, cx: &mut Cx<'_>) {
        self.paxos.stop();
        self.timecheck.stop();
        self.scrub.stop();
        self.following = None;
        self.active_since = None;
        if self.view.take().is_some() {
            self.out_of_quorum_since = Some(cx.now.mono);
            cx.out.log(Level::Debug, "left the quorum");
            self.refresh_extra_peers(cx);
            self.outcomes.push(Outcome::QuorumLost);
        }
    }
}
