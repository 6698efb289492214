//! Finds the managers and MDS daemons whose pod is gone. Connections to a deleted pod time out instead of being
//! refused, so without a report the monitors would wait for the beacon grace.

use std::collections::BTreeSet;

use crate::observation::PodPhase;

/// A manager or MDS at the IP address of its pod.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Daemon {
    /// `mgr` or `mds`.
    pub kind: &'static str,
    /// The name without the type.
    pub name: String,
    /// One address of the pod. A dual-stack pod is two entries.
    pub ip: String,
}

/// A pod with the label [`moncluster_api::label::DAEMON`].
#[derive(Debug, Clone)]
pub struct DaemonPod {
    /// The label's value, such as `mds.a`.
    pub label: String,
    /// The pod's IP addresses.
    pub ips: Vec<String>,
    /// The pod's phase.
    pub phase: PodPhase,
}

/// The daemons that ran at some time and were not reported since. It is lost when the operator restarts; the beacon
/// grace then applies.
#[derive(Debug, Default)]
pub struct Daemons {
    known: BTreeSet<Daemon>,
    invalid_labels: BTreeSet<String>,
}

/// What to do after an observation of the pods.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct DaemonChanges {
    /// The daemons to report.
    pub gone: Vec<Daemon>,
    /// Label values that are new and name no manager or MDS.
    pub invalid_labels: Vec<String>,
}

impl Daemons {
    /// Compares the pods with those seen before. A daemon stays in `gone` until it is [reported](Self::reported), or
    /// until a successor has the same address: the report would then fail the successor.
    pub fn observe(&mut self, pods: &[DaemonPod]) -> DaemonChanges {
        let (mut running, mut invalid) = (BTreeSet::new(), BTreeSet::new());
        for pod in pods {
            let Some((kind, name)) = parse(&pod.label) else {
                invalid.insert(pod.label.clone());
                continue;
            };
            // A terminating pod still runs its daemon, and one on an unreachable node may.
            if !matches!(pod.phase, PodPhase::Succeeded | PodPhase::Failed) {
                running.extend(pod.ips.iter().map(|ip| Daemon { kind, name: name.into(), ip: ip.clone() }));
            }
        }
        let changes = DaemonChanges {
            gone: self.known.difference(&running).cloned().collect(),
            invalid_labels: invalid.difference(&self.invalid_labels).cloned().collect(),
        };
        self.known.extend(running);
        self.invalid_labels = invalid;
        changes
    }

    /// Records that the monitors have answered the report of a daemon.
    pub fn reported(&mut self, daemon: &Daemon) {
        self.known.remove(daemon);
    }
}

fn parse(label: &str) -> Option<(&'static str, &str)> {
    let (kind, name) = label.split_once('.').filter(|(_, name)| !name.is_empty())?;
    Some((["mgr", "mds"].into_iter().find(|known| *known == kind)?, name))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pod(label: &str, ip: &str, phase: PodPhase) -> DaemonPod {
        DaemonPod { label: label.into(), ips: vec![ip.into()], phase }
    }

    fn mds(ip: &str) -> Daemon {
        Daemon { kind: "mds", name: "fs.a".into(), ip: ip.into() }
    }

    #[test]
    fn a_deleted_or_finished_pod_is_gone_until_it_is_reported() {
        for after in [vec![], vec![pod("mds.fs.a", "10.0.0.1", PodPhase::Failed)]] {
            let mut daemons = Daemons::default();
            for phase in [PodPhase::Running, PodPhase::Unknown] {
                assert_eq!(daemons.observe(&[pod("mds.fs.a", "10.0.0.1", phase)]), DaemonChanges::default());
            }
            assert_eq!(daemons.observe(&after).gone, [mds("10.0.0.1")]);
            assert_eq!(daemons.observe(&after).gone, [mds("10.0.0.1")]);
            daemons.reported(&mds("10.0.0.1"));
            assert_eq!(daemons.observe(&after).gone, []);
        }
    }

    #[test]
    fn a_successor_is_never_reported() {
        let mut daemons = Daemons::default();
        let at = |ip| [pod("mds.fs.a", ip, PodPhase::Running)];
        daemons.observe(&at("10.0.0.1"));
        assert_eq!(daemons.observe(&[]).gone, [mds("10.0.0.1")]);
        assert_eq!(daemons.observe(&at("10.0.0.1")).gone, []);
        assert_eq!(daemons.observe(&at("10.0.0.2")).gone, [mds("10.0.0.1")]);
    }

    #[test]
    fn an_invalid_label_is_returned_once() {
        let mut daemons = Daemons::default();
        let pods = ["mds", "mgr.", "osd.1"].map(|label| pod(label, "10.0.0.1", PodPhase::Running));
        assert_eq!(daemons.observe(&pods).invalid_labels, ["mds", "mgr.", "osd.1"]);
        assert_eq!(daemons.observe(&pods), DaemonChanges::default());
        assert_eq!(daemons.observe(&[]), DaemonChanges::default());
    }
}
