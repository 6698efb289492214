//! `Row::Readdress`: a Service's address differs from its member's in the monmap. A member whose address cannot be
//! restored is replaced.

use std::time::Duration;

use moncluster_api::{MemberName, OperationKind, OutageCause, QuorumState};

use crate::decision::{Reason, Row};
use crate::planner::{Choice, Planner, Start};
use crate::view::ip_of;

pub(super) fn decide(p: &mut Planner<'_>) -> Option<Choice> {
    p.view.map?;
    // Such a member stays in quorum through its outgoing connections, but no client reaches it.
    let is_lost =
        |name: &&MemberName| p.view.observation.addresses_refused.contains(name) && !p.has_its_address(name);
    if p.view.state == QuorumState::Full
        && let Some(name) = p.view.voters.iter().find(is_lost).cloned()
    {
        return super::replace::begin(p, name, OutageCause::AddressLost);
    }
    let name = drifted(p)?;
    if !p.view.others_in_quorum(&name)
        || p.view.observation.addresses_refused.contains(&name)
        || !p.can_begin()
    {
        return None;
    }
    p.emit_event(
        Reason::AddressChanged,
        Some(&name),
        format!("the Service of mon.{name} has another address"),
    );
    let start = Start {
        kind: OperationKind::Readdress,
        target: name,
        replacement: None,
        reason: "AddressDrift",
        timeout: READDRESS_TIMEOUT,
        pod_uid: None,
    };
    Some(p.begin(Row::Readdress, start))
}

impl Planner<'_> {
    /// Returns whether a member's Service has the member's recorded address.
    pub(crate) fn has_its_address(&self, name: &MemberName) -> bool {
        self.status.member(name).is_some_and(|member| self.view.service_has_address_of(member))
    }
}

fn drifted(p: &Planner<'_>) -> Option<MemberName> {
    let differs = |name: &&MemberName| {
        let has = p.view.observation.services.get(*name).filter(|service| !service.deleting);
        let has = has.and_then(|service| service.ip.clone());
        let recorded = p.address(name).as_deref().and_then(ip_of);
        has.is_some() && recorded.is_some() && has != recorded
    };
    p.view.voters.iter().find(differs).cloned()
}

const READDRESS_TIMEOUT: Duration = Duration::from_secs(120);
