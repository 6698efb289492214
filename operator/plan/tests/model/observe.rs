//! Builds the operator's observation of the model.

use std::collections::BTreeMap;

use moncluster_api::{MemberName, MonCluster, MonClusterSpec, ValidatedCluster};
use moncluster_plan::{
    Answer, Caches, ClaimFact, ClaimPhase, ClusterFacts, CommittedMonmap, ContainerState, MapMember,
    MonState, NodeFact, Observation, PodFact, PodPhase, Probe, RandomIds, ServiceFact, StatefulSetFact,
    Voter,
};

use crate::edit::Edit;
use crate::world::{Map, World};

pub(crate) fn cluster(world: &World) -> ValidatedCluster {
    let mut spec = MonClusterSpec {
        replicas: world.replicas,
        allow_even_replicas: true,
        allow_single: true,
        hibernate: world.hibernate,
        ..MonClusterSpec::default()
    };
    world.edit.apply(&mut spec);
    let mut cluster = MonCluster::new("c", spec);
    cluster.metadata.namespace = Some("ceph".into());
    cluster.metadata.generation = Some(i64::from(world.generation));
    ValidatedCluster::try_from(&cluster).unwrap()
}

/// Returns the edit that the controller builds objects from.
pub(crate) fn edit_in_effect(world: &World) -> Edit {
    Edit::of(cluster(world).effective(&world.status).spec())
}

fn nodes(world: &World, cluster: &ValidatedCluster) -> BTreeMap<String, NodeFact> {
    let edit = Edit::of(cluster.spec());
    let fact = |name: &str, ready| NodeFact { ready, fits: edit.allows(name), ..NodeFact::default() };
    world.nodes.iter().map(|(name, node)| (name.clone(), fact(name, node.alive))).collect()
}

pub(crate) fn observe(world: &World) -> Observation {
    let cluster = cluster(world).effective(&world.status);
    let edit = Edit::of(cluster.spec());
    Observation {
        classes: Default::default(),
        now: world.now,
        fresh: RandomIds {
            fsid: "11111111-2222-3333-4444-555555555555".into(),
            operation: format!("op-{}", world.counter),
        },
        lease_held: true,
        caches: Caches { synced_at: Some(world.now), errors: Vec::new() },
        cluster: ClusterFacts {
            resource_version: "1".into(),
            finalizer: world.finalizer,
            request: world.request.clone(),
            ..ClusterFacts::default()
        },
        status: world.status.clone(),
        support: Vec::new(),
        ceph: moncluster_plan::CephFacts::default(),
        backup: moncluster_plan::BackupFacts::default(),
        probes: world.services.keys().map(|name| (name.clone(), probe(world, name))).collect(),
        committed: world.map.as_ref().filter(|_| world.has_quorum()).map(|map| committed(world, map)),
        services: world
            .services
            .iter()
            .map(|(name, ip)| {
                let uid = format!("service-{name}");
                (name.clone(), ServiceFact { uid, ip: Some(ip.clone()), ..ServiceFact::default() })
            })
            .collect(),
        claims: world.claims.iter().map(|(name, claim)| (name.clone(), claim_fact(claim, edit))).collect(),
        stateful_sets: world
            .sets
            .iter()
            .map(|(name, set)| {
                let fact = StatefulSetFact {
                    uid: set.uid.clone(),
                    resource_version: String::new(),
                    role: set.role,
                    revision: format!("{:?}", set.revision),
                    revision_wanted: format!("{:?}", (world.revision, edit.of_pod())),
                    replicas: 1,
                    configured: true,
                    deleting: false,
                };
                (name.clone(), fact)
            })
            .collect(),
        pods: world.pods.keys().map(|name| (name.clone(), pod_fact(world, name))).collect(),
        nodes: nodes(world, &cluster),
        alternative_nodes: cluster.alternative().map(|other| nodes(world, other)).unwrap_or_default(),
        addresses_refused: Vec::new(),
        claims_taken: Vec::new(),
        evictions_refused: Vec::new(),
        deleted_osd_claims: Vec::new(),
        recoveries: Vec::new(),
        refusals: Vec::new(),
    }
}

fn claim_fact(claim: &crate::world::Claim, wanted: Edit) -> ClaimFact {
    ClaimFact {
        uid: claim.uid.clone(),
        phase: match (claim.lost, &claim.node) {
            (true, _) => ClaimPhase::Lost,
            (false, Some(_)) => ClaimPhase::Bound,
            (false, None) => ClaimPhase::Pending,
        },
        fsid: Some(claim.fsid.clone()),
        address: Some(claim.address.clone()),
        retired_until: claim.retired_until,
        bytes: if claim.edit == Edit::HugeVolume { 100 << 30 } else { 10 << 30 },
        outdated: claim.edit.of_class() != wanted.of_class(),
        nodes: claim.node.clone().map(|node| vec![node]),
        ..ClaimFact::default()
    }
}

fn pod_fact(world: &World, name: &MemberName) -> PodFact {
    let pod = &world.pods[name];
    let runs = world.runs(name) || pod.started && !world.claims.get(name).is_some_and(|claim| claim.lost);
    PodFact {
        uid: pod.uid.clone(),
        phase: if pod.started { PodPhase::Running } else { PodPhase::Pending },
        ready: world.live().contains(name),
        deleting: pod.deleting,
        node: pod.node.clone(),
        unschedulable: world.is_unschedulable(name),
        container: if runs { ContainerState::Running } else { ContainerState::Waiting },
        exit_code: pod.failed.then_some(20),
        start_error: (pod.node.is_some() && pod.revision.1 == Edit::BadImage).then(|| "ErrImagePull".into()),
        revision: format!("{:?}", pod.revision),
        ..PodFact::default()
    }
}

fn committed(world: &World, map: &Map) -> CommittedMonmap {
    let all = |members: &BTreeMap<MemberName, String>| {
        members
            .iter()
            .map(|(name, at)| Voter { name: name.clone(), address: at.clone(), msgr1: false })
            .collect()
    };
    CommittedMonmap {
        at: world.now,
        via: world.leader().unwrap(),
        epoch: map.epoch,
        fsid: world.status.fsid.clone().unwrap_or_default(),
        voters: all(&map.voters),
        learners: all(&map.learners),
        release: None,
    }
}

fn probe(world: &World, name: &MemberName) -> Probe {
    Probe { at: world.now, answer: world.runs(name).then(|| answer(world, name)).flatten() }
}

fn answer(world: &World, name: &MemberName) -> Option<Answer> {
    let map = world.map.as_ref()?;
    let (quorum, leader) = match world.has_quorum() {
        true => (world.live(), world.leader()),
        false => Default::default(),
    };
    let votes = map.voters.contains_key(name);
    let state = match (&leader, votes) {
        (Some(leader), true) if leader == name => MonState::Leader,
        (Some(_), true) => MonState::Peon,
        (Some(_), false) if map.learners.contains_key(name) => MonState::Learner,
        (None, true) => MonState::Electing,
        (_, false) => MonState::Probing,
    };
    let voters = map.voters.keys().enumerate().map(|(rank, voter)| MapMember {
        name: voter.clone(),
        rank: Some(rank as u32),
        in_quorum: quorum.contains(voter),
        behind: None,
    });
    let learners = map.learners.keys().map(|learner| MapMember {
        name: learner.clone(),
        rank: None,
        in_quorum: false,
        behind: world.runs(learner).then_some(0),
    });
    Some(Answer {
        fsid: world.status.fsid.clone()?,
        state,
        ready: votes && leader.is_some(),
        leader,
        quorum: quorum.iter().cloned().collect(),
        election_epoch: map.epoch * 2,
        monmap_epoch: map.epoch,
        members: voters.chain(learners).collect(),
        first_committed: 1,
        last_committed: 100,
        sync_bytes: None,
        health_checks: BTreeMap::new(),
        version: "1".into(),
        store_bytes: 1,
        disk_bytes_total: 100,
        disk_bytes_available: 50,
        backup_digest: None,
    })
}
