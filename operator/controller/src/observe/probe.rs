//! Probes every monitor for its status, and reads the monmap from the quorum.

use std::collections::BTreeSet;
use std::time::Duration;

use futures::future::join_all;
use moncluster_api::{MemberName, ValidatedCluster};
use moncluster_plan::{CommittedMonmap, MonState, Probe};
use tokio::time::Instant;

use crate::build;
use crate::error::Error;
use crate::monitors::{self, Credentials, Endpoint, Request, RequestError};
use crate::worker::Worker;

/// Upper bound on the delay of a response.
const RESPONSE_DELAY_MAX: Duration = Duration::from_secs(30);

impl Worker {
    /// Probes all members concurrently.
    pub(super) async fn probe(
        &mut self,
        cluster: &ValidatedCluster,
        members: BTreeSet<MemberName>,
    ) -> Result<(), Error> {
        self.state.probes.retain(|name, _| members.contains(name));
        let access = self.credentials().await?;
        let interval = cluster.healing().probe_interval.0;
        let endpoint = |name: &MemberName| self.endpoint(cluster, access.as_ref()?, name);
        let to_ask: Vec<(MemberName, Option<Endpoint>)> = members
            .into_iter()
            .filter(|name| {
                let skip_until = self.state.probes.get(name).and_then(|(_, until)| *until);
                skip_until.is_none_or(|until| Instant::now() >= until)
            })
            .map(|name| {
                let endpoint = endpoint(&name);
                (name, endpoint)
            })
            .collect();
        let request = Request::get("/v1/status");
        let monitors = self.context.monitors.clone();
        let answers = join_all(to_ask.iter().map(async |(_, endpoint)| match endpoint {
            Some(endpoint) => Some(monitors.send_request(endpoint, &request).await),
            None => None,
        }))
        .await;
        let now = self.now();
        for ((name, _), answer) in to_ask.into_iter().zip(answers) {
            // A monitor that times out would delay every observation, so it is skipped for one interval.
            let silent = matches!(answer, Some(Err(RequestError::Timeout(_))));
            let until = silent.then(|| Instant::now() + interval);
            let known = match answer {
                Some(Ok(answer)) if answer.status == 200 => monitors::parse_status(&name, &answer.body)
                    .inspect_err(|error| tracing::warn!(member = %name, %error, "unusable status"))
                    .ok(),
                Some(Ok(answer)) => {
                    tracing::debug!(member = %name, answer = answer.problem(), "no status");
                    None
                }
                Some(Err(error)) => {
                    tracing::debug!(member = %name, %error, "no status");
                    None
                }
                None => None,
            };
            self.state.probes.insert(name, (Probe { at: now, answer: known }, until));
        }
        if let Some(access) = access {
            self.read_map(cluster, &access).await;
        }
        Ok(())
    }

    /// Reads the monmap through the quorum: from the leader, or else from a ready peon.
    async fn read_map(&mut self, cluster: &ValidatedCluster, access: &Credentials) {
        let serving = |state: MonState| {
            self.state.probes.iter().filter(move |(_, (probe, _))| {
                probe.answer.as_ref().is_some_and(|answer| answer.ready && answer.state == state)
            })
        };
        let via =
            serving(MonState::Leader).chain(serving(MonState::Peon)).map(|(name, _)| name.clone()).next();
        let Some(via) = via else { return };
        let Some(endpoint) = self.endpoint(cluster, access, &via) else { return };
        let (map_request, learners_request) = (Request::get("/v1/monmap"), Request::get("/v1/learners"));
        let (map, learners) = futures::join!(
            self.context.monitors.send_request(&endpoint, &map_request),
            self.context.monitors.send_request(&endpoint, &learners_request)
        );
        let (Ok(map), Ok(learners)) = (map, learners) else { return };
        let release = monitors::parse_monmap_release(&map.body);
        let read = monitors::parse_monmap(&map.body).zip(monitors::parse_members(&learners.body));
        let Some(((epoch, fsid, voters), learners)) =
            read.filter(|_| map.status == 200 && learners.status == 200)
        else {
            tracing::debug!(%via, map = map.status, learners = learners.status, "cannot read the monmap from the quorum");
            return;
        };
        // A lower epoch is normally a delayed response. After `RESPONSE_DELAY_MAX` it is accepted, because a recovery
        // discards epochs that only the lost members had.
        let now = self.now();
        let is_older = |known: &CommittedMonmap| {
            known.fsid == fsid && known.epoch > epoch && now.since(known.at) < RESPONSE_DELAY_MAX
        };
        if !self.state.committed.as_ref().is_some_and(is_older) {
            self.state.committed =
                Some(CommittedMonmap { at: now, via, epoch, fsid, voters, learners, release });
        }
    }

    /// Returns the credentials for the monitors, or `None` until the Secrets exist.
    pub(crate) async fn credentials(&mut self) -> Result<Option<Credentials>, Error> {
        let (tls, token) = (self.names().tls(), self.names().token());
        let certificates = self.own_secret(&tls).await?.as_ref().and_then(build::read_certificates);
        let token = self.own_secret(&token).await?.as_ref().and_then(build::token_of);
        let name = build::tls_names(self.name(), self.namespace()).into_iter().next();
        Ok(match (certificates, token, name) {
            (Some(certificates), Some(token), Some(server_name)) => Some(Credentials {
                server_name,
                authorities: certificates.ca_bundle.as_str().into(),
                token: token.into(),
            }),
            _ => None,
        })
    }

    /// Returns the HTTP endpoint of a member's pod.
    pub(crate) fn endpoint(
        &self,
        cluster: &ValidatedCluster,
        access: &Credentials,
        member: &MemberName,
    ) -> Option<Endpoint> {
        let pod = self.context.watches.pods.get(self.namespace(), &self.names().pod(member))?;
        let ip = pod.status.as_ref()?.pod_ip.as_ref()?.parse().ok()?;
        let port = moncluster_api::admin_port(&pod).unwrap_or_else(|| cluster.spec().admin.port);
        Some(Endpoint { ip, port, access: access.clone() })
    }
}
