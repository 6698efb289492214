//! The load balancer controller. It assigns each LoadBalancer Service the requested IP, or a new one. It supports
//! no `loadBalancerClass`, so a Service with a class stays pending.

use std::collections::BTreeSet;

use serde_json::json;

use crate::kind::SERVICES;
use crate::object::{is_deleted, set, text};
use crate::world::State;

pub(super) fn step(state: &mut State) {
    let services: Vec<_> = state
        .store
        .list(SERVICES)
        .filter(|(_, service)| text(service, "/spec/type") == "LoadBalancer" && !is_deleted(service))
        .map(|(key, service)| (key.clone(), service.clone()))
        .collect();
    let given = |service: &serde_json::Value| text(service, "/status/loadBalancer/ingress/0/ip").to_owned();
    let mut taken: BTreeSet<String> = services.iter().map(|(_, service)| given(service)).collect();
    for (key, service) in services {
        let is_served = text(&service, "/spec/loadBalancerClass").is_empty();
        if !given(&service).is_empty() || !is_served {
            continue;
        }
        let ip = match text(&service, "/spec/loadBalancerIP") {
            "" => state.allocate_address("198.18"),
            asked => asked.to_owned(),
        };
        if taken.insert(ip.clone()) {
            state.store.update(SERVICES, &key, |service| {
                set(service, &["status", "loadBalancer", "ingress"], json!([{ "ip": ip }]));
            });
        }
    }
}
