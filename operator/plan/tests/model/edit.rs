//! Spec edits, and their effect on the pods and PVCs built from them.

use moncluster_api::{ImageSpec, MonClusterSpec, PullPolicy};

/// One field of the spec that differs from the default.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Edit {
    #[default]
    None,
    /// A pod that is scheduled and never starts. Stands for image, config and security context.
    BadImage,
    /// A pod that fits no node, which only the scheduler knows. Stands for resources and pod affinity.
    HugeRequests,
    /// A node selector, affinity or toleration that no node matches.
    NoNode,
    /// A node selector that excludes node n2.
    WithoutN2,
    /// A size that the provisioner rejects, in a class that cannot grow.
    HugeVolume,
    /// A storage class whose provisioner does not work.
    BadClass,
    /// Another storage class that works.
    OtherClass,
}

impl Edit {
    pub(crate) fn apply(self, spec: &mut MonClusterSpec) {
        let template = &mut spec.storage.volume_claim_template;
        template.storage_class_name = Some("first".into());
        match self {
            Self::None => {}
            Self::BadImage => {
                spec.image = Some(ImageSpec {
                    repository: "typo".into(),
                    tag: None,
                    digest: None,
                    pull_policy: PullPolicy::IfNotPresent,
                    pull_secrets: Vec::new(),
                });
            }
            Self::HugeRequests => spec.resources = Some(Default::default()),
            Self::NoNode => drop(spec.placement.node_selector.insert("typo".into(), String::new())),
            Self::WithoutN2 => drop(spec.placement.node_selector.insert("not-n2".into(), String::new())),
            Self::HugeVolume => template.resources.requests.storage = "100Gi".into(),
            Self::BadClass => template.storage_class_name = Some("typo".into()),
            Self::OtherClass => template.storage_class_name = Some("other".into()),
        }
    }

    /// The inverse of [`Self::apply`].
    pub(crate) fn of(spec: &MonClusterSpec) -> Self {
        let template = &spec.storage.volume_claim_template;
        let signs = [
            (spec.image.is_some(), Self::BadImage),
            (spec.resources.is_some(), Self::HugeRequests),
            (spec.placement.node_selector.contains_key("typo"), Self::NoNode),
            (spec.placement.node_selector.contains_key("not-n2"), Self::WithoutN2),
            (template.resources.requests.storage == "100Gi", Self::HugeVolume),
            (template.storage_class_name.as_deref() == Some("typo"), Self::BadClass),
            (template.storage_class_name.as_deref() == Some("other"), Self::OtherClass),
        ];
        signs.into_iter().find(|(holds, _)| *holds).map_or(Self::None, |(_, edit)| edit)
    }

    /// Returns the part of the edit that affects a pod.
    pub(crate) const fn of_pod(self) -> Self {
        match self {
            Self::BadImage | Self::HugeRequests | Self::NoNode | Self::WithoutN2 => self,
            Self::None | Self::HugeVolume | Self::BadClass | Self::OtherClass => Self::None,
        }
    }

    /// Returns the part of the edit that affects a PVC's class.
    pub(crate) fn of_class(self) -> Self {
        if matches!(self, Self::BadClass | Self::OtherClass) { self } else { Self::None }
    }

    /// Returns whether the placement allows a node.
    pub(crate) fn allows(self, node: &str) -> bool {
        self != Self::NoNode && (self != Self::WithoutN2 || node != "n2")
    }

    /// Returns whether a PVC with this edit gets a volume.
    pub(crate) const fn binds(self) -> bool {
        !matches!(self, Self::HugeVolume | Self::BadClass)
    }
}
