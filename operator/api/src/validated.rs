//! Spec validation. The planner accepts only a validated spec.

use std::fmt;

use crate::{
    AntiAffinity, CephRelease, DeletionPolicy, DisruptionSpec, ExposeType, HealingSpec, MemberSpec,
    MonCluster, MonClusterSpec, MonClusterStatus, NetworkSpec, ObjectNames, Retention, Span, UpdateSpec,
    parse_quantity,
};

/// A MonCluster with a valid spec.
#[derive(Debug, Clone, PartialEq)]
pub struct ValidatedCluster {
    name: String,
    namespace: String,
    generation: i64,
    spec: MonClusterSpec,
    storage_bytes: u64,
    /// See [`Self::target_release`].
    target_release: Option<CephRelease>,
    /// See [`Self::alternative`].
    alternative: Option<Box<Self>>,
    is_fallback: bool,
}

/// Validation errors of a spec. Each message states the fix.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Invalid(pub Vec<String>);

impl fmt::Display for Invalid {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0.join("; "))
    }
}

impl std::error::Error for Invalid {}

impl TryFrom<&MonCluster> for ValidatedCluster {
    type Error = Invalid;

    fn try_from(cluster: &MonCluster) -> Result<Self, Self::Error> {
        let spec = &cluster.spec;
        let mut wrong = Vec::new();
        let mut require = |holds: bool, text: &str| {
            if !holds {
                wrong.push(text.to_owned());
            }
        };
        let name = cluster.metadata.name.clone().unwrap_or_default();
        let namespace = cluster.metadata.namespace.clone().unwrap_or_default();
        require(
            is_short_label(&name),
            "metadata.name: choose at most 40 lowercase letters, digits and dashes",
        );
        require(!namespace.is_empty(), "metadata.namespace is missing");
        require((1..=9).contains(&spec.replicas), "replicas: choose 1 to 9");
        require(
            spec.allow_even_replicas || spec.replicas % 2 == 1 || spec.external_members.len() % 2 == 1,
            "replicas: choose an odd number, or set allowEvenReplicas",
        );
        require(
            spec.admin.port != spec.network.msgr2_port,
            "admin.port: choose another than network.msgr2Port",
        );
        require(
            spec.network.msgr1 != Some(true) || spec.allows_msgr1(),
            "network.msgr1: it needs port 6789 for itself, ms_bind_msgr1, and crc in ms_mon_service_mode",
        );
        require(
            spec.release.is_none() || !spec.config.contains_key("mon_release"),
            "config.mon_release: remove it, as release is set",
        );
        require(
            (1..=4).contains(&spec.disruption.max_unavailable),
            "disruption.maxUnavailable: choose 1 to 4",
        );
        if let Some(backup) = &spec.backup {
            require(
                backup.location().is_some(),
                "backup: set either persistentVolumeClaim or s3, with a URL like s3://BUCKET/PREFIX",
            );
            require(
                backup.interval.is_zero() || backup.interval >= Span::minutes(1),
                "backup.interval: choose at least 1m, or 0s for backups only on request",
            );
        }
        // As an option, it is rolled out and rolled back like the others.
        let mut config = spec.config.clone();
        if let Some(timeout) = spec.host_failure.and_then(|it| it.timeout) {
            require(
                (Span::seconds(2)..=Span::seconds(20)).contains(&timeout),
                "hostFailure.timeout: choose 2s to 20s",
            );
            require(
                config.insert("mon_host_failure_timeout".into(), timeout.0.as_secs().to_string()).is_none(),
                "config.mon_host_failure_timeout: remove it, as hostFailure.timeout is set",
            );
        }
        let probe = spec.healing.probe_interval;
        require(
            Span::seconds(1) <= probe && probe <= Span::minutes(1),
            "healing.probeInterval: choose 1s to 1m",
        );
        let after = spec.healing.replace_after;
        for (name, span) in [
            ("nodeUnreachable", after.node_unreachable),
            ("podFailing", after.pod_failing),
            ("drained", after.drained),
        ] {
            let fits = span.is_zero() || (Span::minutes(1) <= span && span <= DAY);
            require(fits, &format!("healing.replaceAfter.{name}: choose 1m to 24h, or 0s for never"));
        }
        require(
            after.node_deleted <= DAY && after.volume_lost <= DAY,
            "healing.replaceAfter.nodeDeleted and .volumeLost: choose 0s to 24h",
        );
        let kept = spec.storage.retention.failed_member;
        require(kept <= Span::minutes(720 * 60), "storage.retention.failedMember: choose 0s to 720h");
        let stall = spec.update.stall_timeout;
        require(Span::minutes(1) <= stall && stall <= DAY, "update.stallTimeout: choose 1m to 24h");
        require(spec.update.min_in_quorum <= Span::minutes(10), "update.minInQuorum: choose up to 10m");
        let size = parse_quantity(&spec.storage.volume_claim_template.resources.requests.storage);
        require(size.is_some_and(|size| size >= 1 << 30), "storage: give at least 1Gi");
        for name in spec.config.keys().filter(|name| RESERVED_OPTIONS.contains(&name.as_str())) {
            require(false, &format!("config.{name}: the operator sets it itself, remove it"));
        }
        for name in spec.config.keys().filter(|name| !is_valid_option_name(name)) {
            require(false, &format!("config.{name}: write names of options like mon_lease"));
        }
        if let Some(image) = &spec.image {
            require(image.tag.is_none() || image.digest.is_none(), "image: give tag or digest, not both");
        }
        match wrong.is_empty() {
            true => Ok(Self {
                name,
                namespace,
                generation: cluster.metadata.generation.unwrap_or(0),
                spec: MonClusterSpec { config, ..spec.clone() },
                storage_bytes: size.unwrap_or(0),
                target_release: None,
                alternative: None,
                is_fallback: false,
            }),
            false => Err(Invalid(wrong)),
        }
    }
}

impl ValidatedCluster {
    /// Returns the cluster that objects are built from: the spec, or `status.rollout.lastGood` during a hold that
    /// falls back.
    #[must_use]
    pub fn effective(&self, status: &MonClusterStatus) -> Self {
        let requested =
            Self { alternative: None, target_release: status.release.target, ..self.requested().clone() };
        let rollout = &status.rollout;
        let Some(last_good) =
            rollout.last_good.as_deref().filter(|it| **it != MemberSpec::of(&requested.spec))
        else {
            return requested;
        };
        let mut fallback = Self { is_fallback: true, ..requested.clone() };
        last_good.clone().apply_to(&mut fallback.spec);
        let size = parse_quantity(&last_good.volume_claim_template.resources.requests.storage);
        fallback.storage_bytes = size.unwrap_or(requested.storage_bytes);
        let hold = rollout.hold.as_ref().filter(|hold| hold.generation == self.generation);
        match hold.is_some_and(|hold| hold.reason.falls_back()) {
            true => Self { alternative: Some(Box::new(requested)), ..fallback },
            false => Self { alternative: Some(Box::new(fallback)), ..requested },
        }
    }

    /// Returns whichever of the spec and `lastGood` is not in effect, or `None` if they are equal.
    pub fn alternative(&self) -> Option<&Self> {
        self.alternative.as_deref()
    }

    /// Returns whether this is built from `lastGood`.
    pub const fn is_fallback(&self) -> bool {
        self.is_fallback
    }

    /// Returns the cluster as the spec describes it, even during a fallback.
    pub fn requested(&self) -> &Self {
        self.alternative().filter(|_| self.is_fallback).unwrap_or(self)
    }

    /// The MonCluster's name.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// The MonCluster's namespace.
    pub fn namespace(&self) -> &str {
        &self.namespace
    }

    /// The generation of the spec.
    pub const fn generation(&self) -> i64 {
        self.generation
    }

    /// Names of the cluster's objects.
    pub fn names(&self) -> ObjectNames<'_> {
        ObjectNames { cluster: &self.name }
    }

    /// The raw spec, for fields that are only copied into objects.
    pub const fn spec(&self) -> &MonClusterSpec {
        &self.spec
    }

    /// Desired number of voters: 1 to 9.
    pub const fn replicas(&self) -> u32 {
        self.spec.replicas
    }

    /// `spec.healing`.
    pub const fn healing(&self) -> &HealingSpec {
        &self.spec.healing
    }

    /// `spec.update`.
    pub const fn update(&self) -> &UpdateSpec {
        &self.spec.update
    }

    /// `spec.disruption`.
    pub const fn disruption(&self) -> &DisruptionSpec {
        &self.spec.disruption
    }

    /// `spec.network`.
    pub const fn network(&self) -> &NetworkSpec {
        &self.spec.network
    }

    /// Returns the type of Service that exposes members externally, if any.
    pub fn expose(&self) -> Option<ExposeType> {
        self.spec.network.expose.as_ref().map(|expose| expose.kind)
    }

    /// Returns whether members should have msgr1 addresses. If the spec does not set it, a new cluster gets them
    /// and an existing one keeps its addresses.
    pub fn wants_msgr1(&self, status: &MonClusterStatus) -> bool {
        let is_new = !status.bootstrapped && status.members.iter().all(|member| member.address.is_none());
        let by_default = is_new || status.members.iter().any(|member| member.msgr1);
        self.spec.allows_msgr1() && self.spec.network.msgr1.unwrap_or(by_default)
    }

    /// Returns the release that monitors are started with. It comes from the status, because `spec.release` may be
    /// rejected.
    pub const fn target_release(&self) -> Option<CephRelease> {
        self.target_release
    }

    /// `spec.storage.retention`.
    pub const fn retention(&self) -> &Retention {
        &self.spec.storage.retention
    }

    /// Size of a volume in bytes.
    pub const fn storage_bytes(&self) -> u64 {
        self.storage_bytes
    }

    /// Returns whether members must be in different failure domains.
    pub fn spread_required(&self) -> bool {
        self.spec.placement.anti_affinity == AntiAffinity::Required
    }

    /// Returns whether volumes, addresses and keys are deleted with the MonCluster.
    pub fn deletes_data(&self) -> bool {
        self.spec.deletion_policy == DeletionPolicy::Delete
    }
}

fn is_short_label(name: &str) -> bool {
    let fits = |letter: u8| letter.is_ascii_lowercase() || letter.is_ascii_digit() || letter == b'-';
    let bytes = name.as_bytes();
    bytes.len() <= 40
        && bytes.first().is_some_and(u8::is_ascii_lowercase)
        && bytes.last() != Some(&b'-')
        && bytes.iter().all(|letter| fits(*letter))
}

/// Checks an option name against the schema's pattern, `^[a-z][a-z0-9_]{0,63}$`.
fn is_valid_option_name(name: &str) -> bool {
    let fits = |letter: u8| letter.is_ascii_lowercase() || letter.is_ascii_digit() || letter == b'_';
    name.len() <= 64 && name.as_bytes().first().is_some_and(u8::is_ascii_lowercase) && name.bytes().all(fits)
}

/// Options that the operator sets itself, because the cluster's identity or the operator's access to the monitors
/// depends on them. The schema's rule has the same list.
const RESERVED_OPTIONS: [&str; 18] = [
    "fsid",
    "mon_data",
    "keyring",
    "mon_host",
    "mon_initial_members",
    "public_addr",
    "public_addrv",
    "public_bind_addr",
    "mon_learner",
    "mon_http_listen",
    "mon_http_tls_cert",
    "mon_http_tls_key",
    "mon_http_token_file",
    "setuser",
    "setgroup",
    "run_dir",
    "admin_socket",
    "pid_file",
];

const DAY: Span = Span::minutes(24 * 60);

#[cfg(test)]
mod tests {
    use super::*;

    fn cluster(edit: impl FnOnce(&mut MonClusterSpec)) -> MonCluster {
        let mut cluster = MonCluster::new("a", MonClusterSpec::default());
        cluster.metadata.namespace = Some("ceph".into());
        edit(&mut cluster.spec);
        cluster
    }

    #[test]
    fn an_empty_spec_is_three_monitors() {
        let empty: MonClusterSpec = serde_json::from_str("{}").unwrap();
        assert_eq!(empty, MonClusterSpec::default());
        let valid = ValidatedCluster::try_from(&cluster(|_| ())).unwrap();
        assert_eq!((valid.replicas(), valid.storage_bytes()), (3, 10 << 30));
    }

    #[test]
    fn all_validation_errors_are_reported() {
        let wrong = cluster(|spec| {
            spec.replicas = 4;
            spec.healing.replace_after.node_unreachable = Span::seconds(5);
            spec.config.insert("fsid".into(), "x".into());
            spec.storage.volume_claim_template.resources.requests.storage = "10Mi".into();
        });
        let Invalid(lines) = ValidatedCluster::try_from(&wrong).unwrap_err();
        assert_eq!(lines.len(), 4, "{lines:?}");
    }

    #[test]
    fn a_hold_falls_back_until_the_spec_changes() {
        use crate::{Hold, HoldReason};
        let size = |spec: &mut MonClusterSpec| {
            spec.replicas = 5;
            spec.storage.volume_claim_template.resources.requests.storage = "100Gi".into();
        };
        let valid = ValidatedCluster::try_from(&cluster(size)).unwrap();
        let mut status = MonClusterStatus::default();
        assert_eq!(valid.effective(&status), valid);
        status.rollout.last_good = Some(Box::new(MemberSpec::of(&MonClusterSpec::default())));
        assert_eq!(valid.effective(&status).alternative().unwrap().storage_bytes(), 10 << 30);
        let hold = Hold { generation: 0, reason: HoldReason::Failed, message: String::new() };
        status.rollout.hold = Some(hold.clone());
        let held = valid.effective(&status);
        assert_eq!((held.storage_bytes(), held.replicas(), held.requested()), (10 << 30, 5, &valid));
        assert_eq!(held.effective(&status), held);
        status.rollout.hold = Some(Hold { generation: -1, ..hold });
        assert!(!valid.effective(&status).is_fallback());
    }
}
