//! Accessors for a member's pod, shared by the operator and the plugin.

use k8s_openapi::api::core::v1::Pod;

/// Returns the port of the monitor's HTTP endpoint. A pod keeps the `admin.port` that it was created with.
pub fn admin_port(pod: &Pod) -> Option<u16> {
    let container = pod.spec.as_ref()?.containers.iter().find(|container| container.name == "mon")?;
    let port = container.ports.as_ref()?.iter().find(|port| port.name.as_deref() == Some("http"))?;
    u16::try_from(port.container_port).ok()
}
