//! The request handlers of the API server.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use crate::kind::{PDBS, PODS, SERVICES, STATEFUL_SETS};
use crate::object::{self, Lookup, set, text};
use crate::request::Request;
use crate::selector::{fields_match, labels_match};
use crate::store::{ApiError, Part, Store};
use crate::world::State;

type Answer = Result<(u16, Value), ApiError>;

/// Handles a request.
pub(crate) fn handle(state: &mut State, request: &Request) -> Answer {
    authorize(state, request)?;
    match (request.method.as_str(), request.subresource.as_str()) {
        ("GET", "") if request.namespace.is_empty() && state.unlisted.contains(request.kind.plural) => {
            Err(ApiError::new(504, "Timeout", "the list timed out".to_owned()))
        }
        ("GET", "") if request.name.is_empty() => Ok((200, list(state, request))),
        ("GET", "" | "status") => {
            let key = Store::key(request.kind, &request.namespace, &request.name);
            state
                .store
                .get(&key)
                .map(|object| (200, (**object).clone()))
                .ok_or_else(|| ApiError::not_found(&key))
        }
        ("POST", "") => create(state, request),
        ("POST", "eviction") => {
            if text(&request.body, "/deleteOptions/preconditions/uid").is_empty() {
                state.violations.push(format!("{}: the eviction could hit a newer pod", request.describe()));
            }
            evict(state, &request.namespace, &request.name, &request.body)
        }
        ("PUT", "") => replace(state, request, Part::Main),
        ("PUT", "status") => replace(state, request, Part::Status),
        ("PATCH", "") => patch(state, request, Part::Main),
        ("PATCH", "ephemeralcontainers") => match state.refused.get("ephemeralcontainers") {
            Some(why) => Err(ApiError::new(403, "Forbidden", why.as_str())),
            None => patch(state, request, Part::Main),
        },
        ("PATCH", "status") => patch(state, request, Part::Status),
        ("GET" | "PUT" | "PATCH", "scale") => scale(state, request),
        ("DELETE", "") => {
            let key = Store::key(request.kind, &request.namespace, &request.name);
            let object = state.store.delete(request.kind, &key, &request.body)?;
            Ok(match state.store.get(&key) {
                Some(_) => (200, (*object).clone()),
                None => (200, json!({"kind": "Status", "apiVersion": "v1", "status": "Success"})),
            })
        }
        (method, subresource) => Err(ApiError::new(
            405,
            "MethodNotAllowed",
            format!("{method} of '{subresource}' is not simulated"),
        )),
    }
}

/// Rejects a request that the operator's role does not allow, and records a violation: it is a bug in the operator
/// or the chart.
pub(crate) fn authorize(state: &mut State, request: &Request) -> Result<(), ApiError> {
    let is_new = state.store.get(&Store::key(request.kind, &request.namespace, &request.name)).is_none();
    let Some(right) = state.role.missing_permission(request, is_new) else { return Ok(()) };
    let text = format!("the operator's role does not allow it to {right}");
    if !state.violations.contains(&text) {
        state.violations.push(text.clone());
    }
    Err(ApiError::new(403, "Forbidden", text))
}

fn list(state: &State, request: &Request) -> Value {
    let here =
        |object: &Value| request.namespace.is_empty() || object::namespace(object) == request.namespace;
    let fits = |object: &Value| {
        labels_match(object, request.parameter("labelSelector"))
            && fields_match(object, request.parameter("fieldSelector"))
    };
    let items: Vec<Value> = state
        .store
        .list(request.kind)
        .filter(|(_, object)| here(object) && fits(object))
        .map(|(_, object)| (**object).clone())
        .collect();
    json!({
        "kind": format!("{}List", request.kind.kind),
        "apiVersion": request.kind.api_version(),
        "metadata": {"resourceVersion": state.store.version.to_string()},
        "items": items,
    })
}

fn create(state: &mut State, request: &Request) -> Answer {
    let mut object = request.body.clone();
    let mut name = text(&object, "/metadata/name").to_owned();
    let prefix = text(&object, "/metadata/generateName").to_owned();
    if name.is_empty() {
        name = format!("{prefix}{}", state.store.version);
    }
    let key = Store::key(request.kind, &request.namespace, &name);
    admit(state, request)?;
    default_fields(state, request, &mut object);
    state.store.create(request.kind, &key, object).map(|object| (201, (*object).clone()))
}

/// Admission: enforces quotas and policies, and that each Service has a unique, valid cluster IP.
fn admit(state: &State, request: &Request) -> Result<(), ApiError> {
    if let Some(why) = state.refused.get(request.kind.plural) {
        return Err(ApiError::new(403, "Forbidden", why.as_str()));
    }
    let address = text(&request.body, "/spec/clusterIP");
    let is_taken = |service: &Value| text(service, "/spec/clusterIP") == address;
    let is_one = request.kind == SERVICES && !address.is_empty() && address != "None";
    if is_one && !address.starts_with(&state.range) {
        let text = format!("{address}: the provided IP is not in the valid range");
        return Err(ApiError::new(422, "Invalid", text));
    }
    if is_one && state.store.list(SERVICES).any(|(_, service)| is_taken(service)) {
        return Err(ApiError::new(422, "Invalid", format!("{address}: provided IP is already allocated")));
    }
    Ok(())
}

/// Fills in the fields that the server defaults.
fn default_fields(state: &mut State, request: &Request, object: &mut Value) {
    if request.kind == SERVICES && text(object, "/spec/clusterIP").is_empty() {
        let address = state.allocate_address(&state.range.clone());
        set(object, &["spec", "clusterIP"], address.as_str());
        set(object, &["spec", "clusterIPs"], json!([address]));
    }
}

fn replace(state: &mut State, request: &Request, part: Part) -> Answer {
    let key = Store::key(request.kind, &request.namespace, &request.name);
    let object = request.body.clone();
    state.store.replace(request.kind, &key, part, object).map(|object| (200, (*object).clone()))
}

fn patch(state: &mut State, request: &Request, part: Part) -> Answer {
    let key = Store::key(request.kind, &request.namespace, &request.name);
    let (kind, body) = (request.kind, &request.body);
    let object = if request.is_apply() {
        let mut config = body.clone();
        let is_new = state.store.get(&key).is_none();
        let asked = text(&config, "/spec/clusterIP").to_owned();
        if is_new {
            admit(state, request)?;
            default_fields(state, request, &mut config);
        }
        let applied = state.store.apply(kind, &key, part, request.parameter("fieldManager"), &config)?;
        if is_new && kind == SERVICES && asked.is_empty() {
            // The server owns the address, so omitting it from a later apply does not remove it.
            state.store.disown(&key, request.parameter("fieldManager"), &["clusterIP", "clusterIPs"]);
        }
        applied
    } else {
        state.store.merge(kind, &key, part, body)?
    };
    Ok((200, (*object).clone()))
}

fn scale(state: &mut State, request: &Request) -> Answer {
    let key = Store::key(request.kind, &request.namespace, &request.name);
    if request.method != "GET" {
        let replicas = request.body.lookup("/spec/replicas").cloned().unwrap_or_default();
        state.store.merge(request.kind, &key, Part::Main, &json!({"spec": {"replicas": replicas}}))?;
    }
    let object = state.store.get(&key).ok_or_else(|| ApiError::not_found(&key))?;
    let scale = json!({
        "kind": "Scale", "apiVersion": "autoscaling/v1",
        "metadata": object.get("metadata"),
        "spec": {"replicas": object.lookup("/spec/replicas")},
        "status": {"replicas": object.lookup("/status/replicas").cloned().unwrap_or_else(|| json!(0))},
    });
    Ok((200, scale))
}

/// Deletes a pod if its disruption budget allows it.
pub(crate) fn evict(state: &mut State, namespace: &str, name: &str, body: &Value) -> Answer {
    let key = Store::key(PODS, namespace, name);
    let pod = state.store.get(&key).ok_or_else(|| ApiError::not_found(&key))?.clone();
    let guards = state
        .store
        .list(PDBS)
        .filter(|(budget, object)| budget.namespace == key.namespace && selects(object, &pod));
    let is_ready = object::condition(&pod, "Ready") == "True";
    let forbids = |budget: &Value| match text(budget, "/spec/unhealthyPodEvictionPolicy") {
        _ if is_ready => disruptions_allowed(state, budget) == 0,
        "AlwaysAllow" => false,
        _ => health(state, budget).is_none_or(|(healthy, wanted)| healthy < wanted || wanted == 0),
    };
    if guards.into_iter().any(|(_, budget)| forbids(budget)) {
        let text = "Cannot evict pod as it would violate the pod's disruption budget.";
        return Err(ApiError::new(429, "TooManyRequests", text));
    }
    let options = body.get("deleteOptions").cloned().unwrap_or_default();
    state.store.delete(PODS, &key, &options)?;
    Ok((201, json!({"kind": "Status", "apiVersion": "v1", "status": "Success"})))
}

/// Returns whether a PodDisruptionBudget selects a pod. `NotIn` is the only supported expression.
fn selects(budget: &Value, pod: &Value) -> bool {
    let labels = budget.lookup("/spec/selector/matchLabels").and_then(Value::as_object);
    let matches = object::array(budget, "/spec/selector/matchExpressions").iter().all(|term| {
        let operator = text(term, "/operator");
        assert!(matches!(operator, "In" | "NotIn"), "not simulated");
        let label = object::label(pod, text(term, "/key"));
        object::array(term, "/values").iter().any(|value| value == label) == (operator == "In")
    });
    matches
        && labels.is_some_and(|labels| {
            labels.iter().all(|(key, value)| value.as_str() == Some(object::label(pod, key)))
        })
}

/// Returns how many pods may be evicted.
fn disruptions_allowed(state: &State, budget: &Value) -> u64 {
    health(state, budget).map_or(0, |(healthy, wanted)| healthy.saturating_sub(wanted))
}

/// Returns how many pods are healthy and how many must be. With `maxUnavailable`, the disruption controller sums
/// the replicas of the pods' controllers. If it cannot find a pod's controller, the result is `None` and no
/// eviction is allowed.
fn health(state: &State, budget: &Value) -> Option<(u64, u64)> {
    let namespace = object::namespace(budget);
    let pods: Vec<_> = state
        .store
        .list(PODS)
        .filter(|(key, pod)| key.namespace == namespace && selects(budget, pod))
        .map(|(_, pod)| pod.clone())
        .collect();
    let owners: BTreeSet<&str> =
        pods.iter().map(|pod| text(pod, "/metadata/ownerReferences/0/uid")).collect();
    let scale = |owner: &str| {
        let (_, set) = state.store.list(STATEFUL_SETS).find(|(_, set)| object::uid(set) == owner)?;
        set.lookup("/spec/replicas").and_then(Value::as_u64)
    };
    let expected = owners.into_iter().map(scale).sum::<Option<u64>>();
    let healthy =
        pods.iter().filter(|pod| object::condition(pod, "Ready") == "True" && !object::is_deleted(pod));
    let healthy = healthy.count() as u64;
    let wanted = match (budget.lookup("/spec/minAvailable"), budget.lookup("/spec/maxUnavailable")) {
        (Some(min), _) => min.as_u64().unwrap_or(0),
        (None, Some(max)) => expected?.saturating_sub(max.as_u64().unwrap_or(0)),
        (None, None) => expected?,
    };
    Some((healthy, wanted))
}

/// Updates the status of each PodDisruptionBudget.
pub(crate) fn update_pdb_status(state: &mut State) {
    let budgets: Vec<_> = state.store.list(PDBS).map(|(key, budget)| (key.clone(), budget.clone())).collect();
    for (key, budget) in budgets {
        let allowed = disruptions_allowed(state, &budget);
        let generation = budget.lookup("/metadata/generation").cloned().unwrap_or_default();
        let known = budget.lookup("/status/disruptionsAllowed").and_then(Value::as_u64);
        if known == Some(allowed) && budget.lookup("/status/observedGeneration") == Some(&generation) {
            continue;
        }
        state.store.update(PDBS, &key, |object| {
            set(object, &["status", "disruptionsAllowed"], allowed);
            set(object, &["status", "observedGeneration"], generation);
            for field in ["currentHealthy", "desiredHealthy", "expectedPods"] {
                set(object, &["status", field], 0);
            }
        });
    }
}
