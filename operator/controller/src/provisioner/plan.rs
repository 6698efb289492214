//! Decides what happens to one of a node's monitor volumes.

use k8s_openapi::api::core::v1::{ObjectReference, PersistentVolume};
use moncluster_api::{MemberName, MonCluster, QuorumState, parse_quantity};

/// A volume, and what the node has at its path.
#[derive(Debug, Clone, Copy)]
pub(super) struct Volume<'a> {
    pub(super) object: &'a PersistentVolume,
    pub(super) content: Content,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Content {
    Missing,
    Empty,
    Files,
    /// The path is outside of the directory that the provisioner has mounted.
    Elsewhere,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Step {
    Keep,
    /// It is the node's free volume. A missing directory is created.
    Offer,
    /// It is free, and no new member may get it: delete the volume, and its directory if that is empty.
    Withdraw,
    /// A new member got it before its missing directory was noticed.
    CreateDirectory,
    /// Its member was removed: delete the store and the volume.
    Delete,
}

impl<'a> Volume<'a> {
    /// Returns the namespace and name of the MonCluster that [`Self::next_step`] needs.
    pub(super) fn cluster_to_read(self) -> Option<(&'a str, &'a str)> {
        let (cluster, _) =
            self.member().filter(|_| self.is_released() || self.content == Content::Missing)?;
        Some((self.claim()?.namespace.as_ref()?, cluster))
    }

    pub(super) fn next_step(self, cluster: Option<&MonCluster>, size: &str, has_offer: bool) -> Step {
        if self.claim().is_none() {
            let is_new = matches!(self.content, Content::Missing | Content::Empty);
            let fits = is_new && self.bytes() == parse_quantity(size);
            return if fits && !has_offer { Step::Offer } else { Step::Withdraw };
        }
        match cluster.zip(self.member()) {
            Some((cluster, (_, name))) if self.is_released() && self.is_removed(cluster, &name) => {
                Step::Delete
            }
            // A voter's directory is never created: its disk may only be mounted late.
            Some((cluster, (_, name))) if self.content == Content::Missing && is_newcomer(cluster, &name) => {
                Step::CreateDirectory
            }
            Some(_) | None => Step::Keep,
        }
    }

    /// Returns whether a healthy cluster has released the volume. Those that were released with their namespace or
    /// their MonCluster may be all that is left of a cluster, also if a new one has its name.
    fn is_removed(self, cluster: &MonCluster, name: &MemberName) -> bool {
        let released = self.object.status.as_ref().and_then(|it| it.last_phase_transition_time.as_ref());
        let created = cluster.metadata.creation_timestamp.as_ref();
        released.zip(created).is_some_and(|(released, created)| created < released)
            && cluster.metadata.deletion_timestamp.is_none()
            && cluster.status.as_ref().is_some_and(|status| {
                status.quorum.state == QuorumState::Full
                    && status.member(name).is_none()
                    && name.index().is_some_and(|index| index < status.next_member_index)
            })
    }

    /// Returns the MonCluster and the member that the name of its PVC stands for.
    fn member(self) -> Option<(&'a str, MemberName)> {
        let (cluster, member) = self.claim()?.name.as_ref()?.strip_suffix("-data")?.rsplit_once("-mon-")?;
        Some((cluster, member.parse().ok()?))
    }

    fn claim(self) -> Option<&'a ObjectReference> {
        self.object.spec.as_ref()?.claim_ref.as_ref()
    }

    /// `kubectl moncluster adopt` reserves a volume by a reference without a UID, and the phase follows later.
    fn is_released(self) -> bool {
        self.claim().is_some_and(|it| it.uid.is_some())
            && self.object.status.as_ref().is_some_and(|it| it.phase.as_deref() == Some("Released"))
    }

    fn bytes(self) -> Option<u64> {
        parse_quantity(&self.object.spec.as_ref()?.capacity.as_ref()?.get("storage")?.0)
    }
}

fn is_newcomer(cluster: &MonCluster, name: &MemberName) -> bool {
    cluster.status.as_ref().is_some_and(|status| {
        status.member(name).is_some_and(|it| it.rank.is_none())
            && status
                .operation
                .as_ref()
                .is_some_and(|it| it.replacement.as_ref().unwrap_or(&it.target) == name)
    })
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    /// mon.b was replaced, and mon.e is replacing mon.c.
    fn cluster() -> Value {
        let time = "2027-01-01T00:00:00Z";
        json!({
            "apiVersion": "moncluster.io/v1alpha1", "kind": "MonCluster", "spec": {},
            "metadata": {"name": "my-mon-cluster", "creationTimestamp": time, "deletionTimestamp": null},
            "status": {
                "quorum": {"state": "Full"},
                "nextMemberIndex": 5,
                "members": [{"name": "a", "rank": 0}, {"name": "c", "rank": 1}, {"name": "d", "rank": 2}, {"name": "e"}],
                "operation": {
                    "id": "1", "type": "Replace", "target": "c", "replacement": "e", "reason": "Requested", "step": "Sync",
                    "startedTime": time, "stepTime": time, "deadlineTime": time,
                },
            },
        })
    }

    fn step(claim: Option<&str>, phase: &str, content: Content, cluster: Option<Value>) -> Step {
        let object = serde_json::from_value(json!({
            "spec": {
                "capacity": {"storage": "1536Mi"},
                "claimRef": claim.map(|name| json!({"namespace": "ceph", "name": name, "uid": "u"})),
            },
            "status": {"phase": phase, "lastPhaseTransitionTime": "2027-02-01T00:00:00Z"},
        }))
        .unwrap();
        let volume = Volume { object: &object, content };
        let cluster = cluster.filter(|_| volume.cluster_to_read() == Some(("ceph", "my-mon-cluster")));
        volume.next_step(cluster.map(|it| serde_json::from_value(it).unwrap()).as_ref(), "1.5Gi", false)
    }

    fn step_of(member: &str, phase: &str, content: Content, cluster: Option<Value>) -> Step {
        step(Some(&format!("my-mon-cluster-mon-{member}-data")), phase, content, cluster)
    }

    #[test]
    fn only_one_empty_directory_is_on_offer() {
        for (content, wanted) in [
            (Content::Empty, Step::Offer),
            (Content::Missing, Step::Offer),
            (Content::Files, Step::Withdraw),
            (Content::Elsewhere, Step::Withdraw),
        ] {
            assert_eq!(step(None, "Available", content, None), wanted);
        }
        let object = serde_json::from_value(json!({"spec": {"capacity": {"storage": "1Gi"}}})).unwrap();
        let volume = Volume { object: &object, content: Content::Empty };
        assert_eq!(volume.next_step(None, "1Gi", true), Step::Withdraw);
        assert_eq!(volume.next_step(None, "2Gi", false), Step::Withdraw);
    }

    #[test]
    fn only_the_directory_of_a_newcomer_is_created() {
        assert_eq!(step_of("e", "Bound", Content::Missing, Some(cluster())), Step::CreateDirectory);
        for member in ["a", "b", "c"] {
            assert_eq!(step_of(member, "Bound", Content::Missing, Some(cluster())), Step::Keep);
        }
    }

    #[test]
    fn only_the_store_of_a_member_that_a_healthy_cluster_has_removed_is_deleted() {
        let released = |member, cluster| step_of(member, "Released", Content::Files, cluster);
        assert_eq!(released("b", Some(cluster())), Step::Delete);
        assert_eq!(step_of("b", "Bound", Content::Files, Some(cluster())), Step::Keep);
        assert_eq!(step(Some("backups"), "Released", Content::Files, Some(cluster())), Step::Keep);
        assert_eq!(released("b", None), Step::Keep);
        for member in ["c", "f"] {
            assert_eq!(released(member, Some(cluster())), Step::Keep);
        }
        for (pointer, value) in [
            ("/status/quorum/state", "AtRisk"),
            ("/metadata/creationTimestamp", "2027-03-01T00:00:00Z"),
            ("/metadata/deletionTimestamp", "2027-03-01T00:00:00Z"),
        ] {
            let mut other = cluster();
            *other.pointer_mut(pointer).unwrap() = value.into();
            assert_eq!(released("b", Some(other)), Step::Keep, "{pointer}");
        }
    }
}
