//! A model of kube-scheduler: it obeys a pod's affinity, and chooses at random among the best nodes.

use moncluster_api::label;
use moncluster_storage::{Daemon, DaemonKind};
use serde_json::Value;

use crate::world::{World, text};

const REQUIRED: &str = "requiredDuringSchedulingIgnoredDuringExecution";
const PREFERRED: &str = "preferredDuringSchedulingIgnoredDuringExecution";

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

fn satisfies(requirements: &Value, value_of: impl Fn(&str) -> Option<String>) -> bool {
    items(requirements).all(|it| {
        let value = value_of(&text(&it["key"]));
        let is_listed = items(&it["values"]).any(|listed| listed.as_str() == value.as_deref());
        match text(&it["operator"]).as_str() {
            "In" => is_listed,
            "NotIn" => !is_listed,
            "Exists" => value.is_some(),
            other => panic!("unexpected operator {other}"),
        }
    })
}

impl World {
    /// Returns a random number below `limit`.
    pub(crate) fn choose(&mut self, limit: usize) -> usize {
        self.seed = self.seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.seed >> 33) as usize % limit
    }

    pub(crate) fn schedule(&mut self, daemon: Daemon) -> Option<String> {
        if daemon.kind != DaemonKind::Osd {
            return self.seen.nodes.keys().next().cloned();
        }
        let allowed = self.seen.nodes.keys().filter(|node| self.is_allowed(daemon, node));
        let mut scored: Vec<_> = allowed.map(|node| (self.score(daemon, node), node.clone())).collect();
        let best = scored.iter().map(|(score, _)| *score).max()?;
        scored.retain(|(score, _)| *score == best);
        let index = self.choose(scored.len());
        Some(scored.swap_remove(index).1)
    }

    fn is_allowed(&self, osd: Daemon, node: &String) -> bool {
        let (fact, volume) = (&self.seen.nodes[node], self.seen.claims[&osd.index].volume.as_ref().unwrap());
        let term = &self.affinities[&osd]["nodeAffinity"][REQUIRED]["nodeSelectorTerms"][0];
        let repels = |one: Daemon, other: Daemon| {
            items(&self.affinities[&one]["podAntiAffinity"][REQUIRED]).any(|term| self.selects(term, other))
        };
        fact.ready
            && !fact.cordoned
            && volume.nodes.as_ref().is_none_or(|nodes| nodes.contains(node))
            && satisfies(&term["matchExpressions"], |key| fact.labels.get(key).cloned())
            && satisfies(&term["matchFields"], |_| Some(node.clone()))
            // Required anti-affinity is symmetric.
            && self.osds_near(node, "kubernetes.io/hostname").all(|other| !repels(osd, other) && !repels(other, osd))
    }

    fn score(&self, osd: Daemon, node: &String) -> i64 {
        let sum = |kind: &str| -> i64 {
            let weigh = |it: &Value| {
                let (term, key) = (&it["podAffinityTerm"], text(&it["podAffinityTerm"]["topologyKey"]));
                it["weight"].as_i64().unwrap()
                    * self.osds_near(node, &key).filter(|other| self.selects(term, *other)).count() as i64
            };
            items(&self.affinities[&osd][kind][PREFERRED]).map(weigh).sum()
        };
        sum("podAffinity") - sum("podAntiAffinity")
    }

    fn osds_near(&self, node: &String, key: &str) -> impl Iterator<Item = Daemon> {
        let value = move |node: &String| match key {
            "kubernetes.io/hostname" => Some(node.clone()),
            _ => self.seen.nodes.get(node)?.labels.get(key).cloned(),
        };
        let osds = self.seen.pods.iter().filter(|(daemon, _)| daemon.kind == DaemonKind::Osd);
        osds.filter(move |(_, pod)| {
            pod.node.as_ref().and_then(value).is_some_and(|it| Some(it) == value(node))
        })
        .map(|(daemon, _)| *daemon)
    }

    fn selects(&self, term: &Value, osd: Daemon) -> bool {
        satisfies(&term["labelSelector"]["matchExpressions"], |key| match key {
            label::INSTANCE => Some(osd.instance()),
            _ => Some(self.seen.pods[&osd].crush_host.clone()).filter(|host| !host.is_empty()),
        })
    }
}
