//! Runtime changes of intervals and limits. Existing deadlines are kept, except for distant ones.

use crate::config::Config;
use crate::consensus::Consensus;
use crate::cx::Cx;

impl Consensus {
    /// Applies a new configuration. The learner flag and the commit rule keep their startup values.
    pub fn set_config(&mut self, cx: &Cx<'_>, config: &Config) {
        let before = &self.config;
        let config = Config {
            learner: before.learner,
            ceph_mon_rule: before.ceph_mon_rule,
            connection_score_halflife: before.connection_score_halflife,
            ..config.clone()
        };
        let now = cx.now.mono;
        self.liveness.set_silence_max(config.ping_timeout);
        self.timecheck.schedule_by(now + config.timecheck_interval);
        if config.scrub_interval != before.scrub_interval
            && self.view.as_ref().is_some_and(|view| view.is_leader)
        {
            self.scrub.set_interval(now, config.scrub_interval);
        }
        self.paxos.set_config(config.clone());
        self.elector.set_config(config.clone());
        self.config = config;
    }
}
