//! Builds Kubernetes objects: a pure function of the spec and the action.
//!
//! Objects have exactly the fields that the operator owns, for server-side apply. Those with a pod spec are JSON, because
//! running pods are labelled with the hash of its text, and another order of its fields would restart them.
//! [`differs`] compares one
//! with the live object, to which the API server and other controllers may have added fields.

mod backup;
mod client;
mod config;
mod labels;
mod member;
mod pod;
mod policy;
mod revision;
mod secret;

pub use backup::{BACKUP_COMPONENT, backup_pod, restore_pod, verify_pod};
pub use client::{client_config, client_service};
pub use config::{member_config, mon_config};
pub use labels::{can_be_pruned, no_prune_patch, owned_by_cluster, selector};
pub use member::{claim, service, shrink_monmap_stateful_set, stateful_set};
pub use pod::{STORE_CHECK, node_selector, store_check};
pub use policy::{disruption_budget, egress_policies, network_policy};
pub use revision::revision;
pub use secret::{
    CertificateSecret, client_key_of, client_keyring, keyring_of, mon_keyring, read_certificates, read_token,
    tls, tls_names, token, token_of,
};

use std::collections::{BTreeMap, BTreeSet};

use moncluster_api::{MemberName, MonCluster, MonClusterStatus, ValidatedCluster};
use serde_json::Value;

use crate::defaults::Defaults;

/// Input of the builders.
#[derive(Debug, Clone, Copy)]
pub struct BuildContext<'a> {
    pub cluster: &'a ValidatedCluster,
    /// The MonCluster object, for owner references.
    pub object: &'a MonCluster,
    /// Defaults for fields that the spec does not set.
    pub defaults: &'a Defaults,
    /// The default PriorityClass, if it exists.
    pub default_priority_class: Option<&'a str>,
    /// The cluster's fsid, once it is generated.
    pub fsid: Option<&'a str>,
    /// Addresses of the voters, `IP:PORT`, by name.
    pub voters: &'a BTreeMap<MemberName, String>,
    /// The monitors that have a msgr1 address.
    pub msgr1: &'a BTreeSet<MemberName>,
    /// Whether the primary pod IP is IPv6, regardless of the Services' IP family.
    pub pods_on_ipv6: bool,
}

impl BuildContext<'_> {
    /// Returns the monitor image.
    pub fn image(&self) -> String {
        self.cluster
            .spec()
            .image
            .as_ref()
            .map_or_else(|| self.defaults.image.clone(), |image| image.reference())
    }

    /// Returns the PriorityClass of the monitors' next pods.
    pub fn priority_class(&self) -> Option<&str> {
        self.cluster.spec().placement.priority_class_name.as_deref().or(self.default_priority_class)
    }

    /// Returns whether the msgr1 port is open. It opens before a member gets a msgr1 address and closes after it is
    /// removed.
    fn opens_msgr1(&self, member: Option<&MemberName>) -> bool {
        let has_it = member.map_or(!self.msgr1.is_empty(), |member| self.msgr1.contains(member));
        let new = MonClusterStatus::default();
        let is_wanted = self.cluster.wants_msgr1(self.object.status.as_ref().unwrap_or(&new));
        (has_it || is_wanted) && self.cluster.spec().admin.port != moncluster_api::MSGR1_PORT
    }

    /// Returns `mon_host` for monitors, which use only msgr2 among themselves.
    pub fn mon_host(&self) -> String {
        let hosts: Vec<_> = self.voters.values().map(|address| format!("[v2:{address}]")).collect();
        hosts.join(",")
    }
}

/// Returns whether the live object lacks a desired field. Fields added by others are ignored, except in selectors
/// and rules, where they have an effect.
pub fn differs(wanted: &Value, present: &Value) -> bool {
    lacks("", wanted, present)
}

fn lacks(field: &str, wanted: &Value, present: &Value) -> bool {
    match (wanted, present) {
        (Value::Object(wanted), Value::Object(present)) => {
            let exact = matches!(field, "matchLabels" | "selector");
            (exact && wanted.len() != present.len())
                || wanted.iter().any(|(key, value)| present.get(key).is_none_or(|it| lacks(key, value, it)))
        }
        (Value::Array(wanted), Value::Array(present)) => {
            let more_allowed = matches!(field, "ownerReferences" | "finalizers");
            if more_allowed {
                return wanted.iter().any(|item| present.iter().all(|it| lacks("", item, it)));
            }
            wanted.len() != present.len() || wanted.iter().zip(present).any(|(item, it)| lacks("", item, it))
        }
        (wanted, present) => wanted != present,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn fields_added_by_others_are_ignored() {
        let wanted = json!({"spec": {"ports": [{"port": 1}], "selector": {"a": "b"}}, "data": {"ours": "1"}});
        let present = json!({
            "spec": {"ports": [{"port": 1, "protocol": "TCP"}], "selector": {"a": "b"}, "type": "x"},
            "data": {"ours": "1", "theirs": "2"},
        });
        assert!(!differs(&wanted, &present));
        for (pointer, value) in [
            ("/spec/ports/0/port", json!(2)),
            ("/spec/ports", json!([])),
            ("/spec/selector", json!({"a": "b", "c": "d"})),
            ("/spec", json!(null)),
            ("/data/ours", json!("2")),
        ] {
            let mut other = present.clone();
            *other.pointer_mut(pointer).unwrap() = value;
            assert!(differs(&wanted, &other), "{pointer}");
        }
    }

    /// Calls `look` with the build context of a cluster of mon.a and mon.c.
    fn with_context(look: impl FnOnce(&BuildContext<'_>)) {
        let mut object = MonCluster::new("sample", moncluster_api::MonClusterSpec::default());
        object.metadata.namespace = Some("ceph".into());
        object.metadata.uid = Some("cluster-uid".into());
        let cluster = ValidatedCluster::try_from(&object).unwrap();
        let voters = BTreeMap::from(
            [("a", 1), ("c", 3)]
                .map(|(name, last)| (name.parse::<MemberName>().unwrap(), format!("10.0.0.{last}:3300"))),
        );
        look(&BuildContext {
            cluster: &cluster,
            object: &object,
            defaults: &Defaults { image: "mon:1".into(), ..Defaults::default() },
            default_priority_class: None,
            fsid: None,
            voters: &voters,
            msgr1: &BTreeSet::new(),
            pods_on_ipv6: false,
        });
    }

    #[test]
    fn member_config_map_is_owned_by_the_pvc_not_the_service() {
        with_context(|scene| {
            let member = "a".parse().unwrap();
            let owner = |claim| {
                let role = moncluster_plan::Role::Voter;
                let config = member_config(scene, &member, role, "fsid", "10.0.0.1:3300", claim);
                json!(config)["metadata"]["ownerReferences"][0].clone()
            };
            let of_claim = owner(Some("claim-uid"));
            assert_eq!(
                (&of_claim["kind"], &of_claim["uid"]),
                (&json!("PersistentVolumeClaim"), &json!("claim-uid"))
            );
            assert_eq!(owner(None)["uid"], "cluster-uid", "the ConfigMap always has an owner");
        });
    }

    /// The compiler does not check the objects that are JSON.
    #[test]
    fn pods_have_only_fields_of_the_api() {
        use k8s_openapi::api::{apps::v1::StatefulSet, core::v1::Pod};
        with_context(|scene| {
            let (member, address) = ("a".parse().unwrap(), "10.0.0.1:3300");
            let set = stateful_set(scene, &member, moncluster_plan::Role::Voter, "fsid", address);
            assert_eq!(json!(serde_json::from_value::<StatefulSet>(set.clone()).unwrap()), set);
            let s3 = json!({"url": "s3://b", "configSecretRef": {"name": "s"}, "webIdentityAudience": "sts"});
            let spec = &serde_json::from_value(json!({"s3": s3})).unwrap();
            for pod in [
                backup_pod(scene, spec, "backup", address.parse().unwrap()),
                restore_pod(scene, spec, "restore", "one.backup", (&member, "fsid", address)),
            ] {
                assert_eq!(json!(serde_json::from_value::<Pod>(pod.clone()).unwrap()), pod);
            }
        });
    }

    /// Argo CD prunes objects that have its label and no owner.
    #[test]
    fn no_object_has_a_gitops_tracking_label() {
        with_context(|scene| {
            let member = "a".parse().unwrap();
            let role = moncluster_plan::Role::Voter;
            let address = "10.0.0.1:3300";
            let now = jiff::Timestamp::UNIX_EPOCH;
            for object in [
                json!(service(scene, &member, None, None, false)),
                json!(claim(scene, &member, None, "fsid", address, None)),
                json!(mon_keyring(scene, now)),
                stateful_set(scene, &member, role, "fsid", address),
                json!(member_config(scene, &member, role, "fsid", address, None)),
                json!(mon_config(scene)),
                json!(client_service(scene)),
            ] {
                let head = &object["metadata"];
                assert_eq!(head["labels"]["app.kubernetes.io/instance"], json!(null), "{head}");
                let is_kept =
                    head["annotations"]["argocd.argoproj.io/sync-options"] == "Prune=false,Delete=false";
                assert_eq!(is_kept, head["ownerReferences"].is_null(), "{head}");
            }
        });
    }

    #[test]
    fn monitors_use_the_operators_image_defaults() {
        with_context(|scene| {
            let defaults = Defaults {
                image: "registry.example/mon:1".into(),
                pull_policy: moncluster_api::PullPolicy::Always,
                pull_secrets: vec!["registry".into()],
                architecture: Some("arm64".into()),
                any_user: true,
                ..Defaults::default()
            };
            let scene = BuildContext { defaults: &defaults, ..*scene };
            let role = moncluster_plan::Role::Voter;
            let set = stateful_set(&scene, &"a".parse().unwrap(), role, "fsid", "10.0.0.1:3300");
            let pod = &set["spec"]["template"]["spec"];
            assert_eq!(pod["imagePullSecrets"], json!([{"name": "registry"}]));
            assert_eq!(pod["containers"][0]["imagePullPolicy"], "Always");
            assert_eq!(pod["containers"][0]["resources"]["requests"]["memory"], "256Mi");
            let security = &pod["securityContext"];
            assert_eq!((&security["runAsUser"], &security["fsGroup"]), (&json!(null), &json!(null)));
            assert_eq!(security["runAsNonRoot"], true);
            assert_eq!(
                pod["nodeSelector"],
                json!({"kubernetes.io/arch": "arm64", "kubernetes.io/os": "linux"})
            );
        });
    }

    /// Kubelets and the operator connect to the primary pod IP, clients to the Service IP.
    #[test]
    fn monitors_listen_on_both_families_where_pods_and_services_differ() {
        with_context(|scene| {
            let listens = |pods_on_ipv6, address| {
                let scene = BuildContext { pods_on_ipv6, ..*scene };
                let role = moncluster_plan::Role::Voter;
                let config = member_config(&scene, &"a".parse().unwrap(), role, "fsid", address, None);
                let text = config.data.unwrap().remove("mon.yaml").unwrap();
                let config: Value = serde_yaml::from_str(&text).unwrap();
                [&config["mon"]["http_listen"], &config["public_bind_addr"]]
                    .map(|it| it.as_str().unwrap().to_owned())
            };
            assert_eq!(listens(false, "10.0.0.1:3300"), ["0.0.0.0:7480", "v2:0.0.0.0:3300"]);
            assert_eq!(listens(true, "10.0.0.1:3300"), ["[::]:7480", "v2:0.0.0.0:3300"]);
            assert_eq!(listens(false, "[fd00::1]:3300"), ["[::]:7480", "v2:[::]:3300"]);
        });
    }

    /// Istio assumes that a port named http is plaintext.
    #[test]
    fn service_ports_declare_their_app_protocol() {
        with_context(|scene| {
            for service in [service(scene, &"a".parse().unwrap(), None, None, false), client_service(scene)] {
                let ports: Vec<_> = service
                    .spec
                    .unwrap()
                    .ports
                    .unwrap()
                    .into_iter()
                    .filter_map(|it| it.app_protocol)
                    .collect();
                assert_eq!(ports, ["tcp", "tcp", "https"]);
            }
        });
    }

    /// An upgrade of the operator must not restart monitors or open a port.
    #[test]
    fn an_existing_cluster_stays_without_msgr1() {
        with_context(|scene| {
            let mut object = scene.object.clone();
            object.status = Some(MonClusterStatus { bootstrapped: true, ..MonClusterStatus::default() });
            let old = BuildContext { object: &object, fsid: Some("fsid"), ..*scene };
            let member = "a".parse().unwrap();
            let objects = |scene: &BuildContext<'_>| {
                let role = moncluster_plan::Role::Voter;
                [
                    json!(service(
                        scene,
                        &member,
                        None,
                        Some(moncluster_api::ExposeType::LoadBalancer),
                        false
                    )),
                    json!(client_service(scene)),
                    json!(network_policy(scene, BTreeSet::new())),
                    json!(member_config(scene, &member, role, "fsid", "10.0.0.1:3300", None)),
                    json!(client_config(scene).unwrap()),
                ]
                .map(|object| object.to_string().contains("6789"))
            };
            assert_eq!(objects(&old), [false; 5]);
            let mut object = object.clone();
            object.status.as_mut().unwrap().endpoints.msgr1 = true;
            let msgr1 = scene.voters.keys().cloned().collect();
            let new = BuildContext { object: &object, msgr1: &msgr1, ..old };
            assert_eq!(objects(&new), [true; 5]);
            assert_ne!(revision(&old, &member, "fsid", "x"), revision(&new, &member, "fsid", "x"));
        });
    }

    #[test]
    fn backup_settings_reach_only_the_backup_pod() {
        with_context(|scene| {
            let spec: moncluster_api::BackupSpec = serde_json::from_value(json!({
                "s3": {"url": "s3://ceph/mon/", "configSecretRef": {"name": "store"}},
                "encryptionKeySecretRef": {"name": "key"},
            }))
            .unwrap();
            let mut object = scene.object.clone();
            object.spec.backup = Some(spec.clone());
            let cluster = ValidatedCluster::try_from(&object).unwrap();
            let member = "a".parse().unwrap();
            let with_backup = BuildContext { cluster: &cluster, object: &object, ..*scene };
            assert_eq!(revision(scene, &member, "fsid", "x"), revision(&with_backup, &member, "fsid", "x"));
            let pod = verify_pod(&with_backup, &spec, "verify", "one.backup");
            let arguments = [
                "backup",
                "verify",
                "s3://ceph/mon/one.backup",
                "--backup-s3-config-file=/secrets/s3/store/config",
                "--backup-key-file=/secrets/encryption/key/key",
            ];
            assert_eq!(pod["spec"]["containers"][0]["args"], json!(arguments));
            assert_eq!(pod["metadata"]["labels"]["app.kubernetes.io/component"], "backup");
        });
    }

    /// The monitor has the same value in its own test.
    #[test]
    fn the_read_only_token_is_derived_as_the_monitor_does() {
        assert_eq!(
            *crate::keyring::read_token("0123456789abcdef"),
            "d28475a1455108e0636708f52451305fa204be1bfba678d8174e56c90f572e69"
        );
    }

    #[test]
    fn a_ready_pod_without_a_vote_raises_the_budget() {
        with_context(|scene| {
            let names = |all: &[&str]| all.iter().map(|name| name.parse().unwrap()).collect::<BTreeSet<_>>();
            let voters = names(&["a", "b", "c"]).into_iter().map(|name| (name, String::new())).collect();
            let scene = BuildContext { voters: &voters, ..*scene };
            for (ready, available) in [(&["a", "b", "c"][..], 2), (&["a"], 2), (&["a", "b", "c", "d"], 3)] {
                let budget = json!(disruption_budget(&scene, &names(ready), &names(&[])));
                assert_eq!(budget["spec"]["minAvailable"], available, "{ready:?}");
            }
        });
    }
}
