//! A copy of the committed state, for jobs.

use mon_types::kv::KvRead;

use super::clock::OtherTimes;
use super::request::{Call, Errno, Failure, rejection_to_reply};
use super::{Maps, View};
use crate::config::{Identity, Settings};
use crate::effect::CommandReply;
use crate::job::{Computed, Job, JobClass};
use crate::now::Now;
use crate::quorum::QuorumView;

/// A [`View`] without its store. It shares the maps.
pub(crate) struct OwnedView {
    now: Now,
    other_times: OtherTimes,
    identity: Identity,
    settings: Settings,
    quorum: Option<QuorumView>,
    maps: Maps,
}

impl OwnedView {
    pub(crate) fn new(view: &View<'_>) -> Self {
        Self {
            now: view.now,
            other_times: view.other_times,
            identity: view.identity.clone(),
            settings: view.settings.clone(),
            quorum: view.quorum.cloned(),
            maps: view.maps.clone(),
        }
    }

    pub(crate) fn with_store<'a>(&'a self, store: &'a dyn KvRead) -> View<'a> {
        let Self { now, other_times, identity, settings, quorum, maps } = self;
        View {
            now: *now,
            other_times: *other_times,
            store,
            identity,
            settings,
            quorum: quorum.as_ref(),
            maps,
        }
    }
}

impl View<'_> {
    /// Returns a job that runs a command. Its store may be a few writes older or newer than the maps.
    pub(crate) fn reply_in_job(
        &self,
        call: &Call,
        run: impl Fn(&View<'_>, &Call) -> Result<CommandReply, Failure> + Send + Sync + 'static,
    ) -> Job {
        let (view, call) = (OwnedView::new(self), call.clone());
        let mut job = Job::store_read(move |store| {
            let reply = rejection_to_reply(run(&view.with_store(store), &call), |rejection| rejection);
            Computed::Reply(reply.unwrap_or_else(|halt| CommandReply::refused(Errno::EIO, halt.to_string())))
        });
        job.class = JobClass::Background;
        job
    }
}
