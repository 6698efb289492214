//! Enforces NetworkPolicies with iptables, which the bridge plugin does not.
//!
//! It does so only while some policy selects all pods of a namespace. A new pod then has no network until its status
//! has its address, which would distort the timings of the other scenarios. The control plane, where the tests' own
//! clients run, reaches every pod.

use std::process::Command;
use std::time::Duration;

use anyhow::{Result, ensure};
use serde_json::{Value, json};

use super::{CONTROL, Lab, network, node_name, process};
use crate::kube::run_with_input;
use crate::storage::{items, text};

const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Starts this program in the background, to run [`Lab::enforce_policies`].
pub(super) fn start(lab: &Lab) -> Result<()> {
    let mut command = Command::new(std::env::current_exe()?);
    command.arg("--programs").arg(&lab.programs).args(["--stock=.", "--plugins=.", "enforce-policies"]);
    process::start(&lab.folder, CONTROL, "policies", &mut command)
}

impl Lab {
    /// Keeps the nodes' rules current until the process is killed.
    pub(crate) fn enforce_policies(&self) -> ! {
        let mut applied = vec![String::new(); self.nodes().unwrap_or(0)];
        loop {
            if let Err(error) = self.update_rules(&mut applied) {
                eprintln!("{error:#}");
            }
            std::thread::park_timeout(POLL_INTERVAL);
        }
    }

    fn update_rules(&self, applied: &mut [String]) -> Result<()> {
        let list = |path| anyhow::Ok(serde_json::from_str::<Value>(&self.get(path)?)?["items"].take());
        let policies = list("/apis/networking.k8s.io/v1/networkpolicies")?;
        let is_on = items(&policies).any(|it| it["spec"]["podSelector"] == json!({}));
        let pods = is_on
            .then(|| list("/api/v1/pods?fieldSelector=status.phase!=Succeeded,status.phase!=Failed"))
            .transpose()?;
        for (number, applied) in (1..).zip(applied) {
            let rules =
                pods.as_ref().map(|pods| render(number, pods, &policies)).transpose()?.unwrap_or_default();
            if rules != *applied {
                // This chain sees the addresses behind Services, and kube-proxy has no rule in it.
                let input = format!("*mangle\n:Egress -\n:Ingress -\n-F FORWARD\n{rules}COMMIT\n");
                let mut restore = network::enter(&network::namespace(number));
                run_with_input(restore.args(["iptables-restore", "--noflush", "--wait"]), input.as_bytes())?;
                *applied = rules;
            }
        }
        Ok(())
    }
}

/// Returns the rules for the pods of one node.
fn render(node: usize, pods: &Value, policies: &Value) -> Result<String> {
    let pods: Vec<_> = items(pods).filter(|it| ip(it).contains('.')).collect();
    let mut lines = vec![
        "FORWARD -m conntrack --ctstate ESTABLISHED,RELATED -j ACCEPT".to_owned(),
        format!("FORWARD -s {} -j ACCEPT", network::SERVER),
    ];
    for (chain, field, own, other) in [("Egress", "to", "-s", "-d"), ("Ingress", "from", "-d", "-s")] {
        lines.push(format!("FORWARD {own} {} -j {chain}", network::pods(node)));
        for pod in pods.iter().filter(|it| it["spec"]["nodeName"] == node_name(node)) {
            let applies = |it: &&Value| {
                namespace(it) == namespace(pod)
                    && items(&it["spec"]["policyTypes"]).any(|kind| kind == chain)
                    && selects(&it["spec"]["podSelector"], &pod["metadata"]["labels"])
            };
            let own_policies: Vec<_> = items(policies).filter(applies).collect();
            let rules = own_policies.iter().flat_map(|it| items(&it["spec"][chain.to_lowercase()]));
            for rule in rules.chain(own_policies.is_empty().then_some(&Value::Null)) {
                for peer in peers(&rule[field], namespace(pod), &pods)? {
                    let line = |ports| format!("{chain} {own} {} {other} {peer} {ports} -j RETURN", ip(pod));
                    lines.extend(ports(&rule["ports"], pod).into_iter().map(line));
                }
            }
        }
        lines.push(format!("{chain} -j DROP"));
    }
    Ok(format!("-A {}\n", lines.join("\n-A ")))
}

/// Namespaces can be selected only by their names.
fn peers<'a>(list: &Value, own_namespace: &str, pods: &[&'a Value]) -> Result<Vec<&'a str>> {
    ensure!(items(list).all(|it| it["ipBlock"].is_null()), "the lab does not support ipBlock");
    let is_peer = |pod: &Value, peer: &Value| {
        let has_namespace = match &peer["namespaceSelector"] {
            Value::Null => namespace(pod) == own_namespace,
            selector => selects(selector, &json!({"kubernetes.io/metadata.name": namespace(pod)})),
        };
        has_namespace && selects(&peer["podSelector"], &pod["metadata"]["labels"])
    };
    let selected = pods.iter().filter(|pod| items(list).any(|peer| is_peer(pod, peer)));
    Ok(if list.is_null() { vec!["0.0.0.0/0"] } else { selected.map(|pod| ip(pod)).collect() })
}

/// A named port is looked up in the policy's pod, which is right only for ingress.
fn ports(list: &Value, pod: &Value) -> Vec<String> {
    let render = |it: &Value| {
        let mut named = items(&pod["spec"]["containers"]).flat_map(|container| items(&container["ports"]));
        let port = if it["port"].is_string() {
            &named.find(|port| port["name"] == it["port"])?["containerPort"]
        } else {
            &it["port"]
        };
        let (first, last) =
            port.as_u64().map_or((1, 65535), |port| (port, it["endPort"].as_u64().unwrap_or(port)));
        Some(format!("-p {} --dport {first}:{last}", text(&it["protocol"]).to_lowercase()))
    };
    if list.is_null() { vec![String::new()] } else { items(list).filter_map(render).collect() }
}

fn selects(selector: &Value, labels: &Value) -> bool {
    let holds = |it: &Value| {
        let (value, operator) = (&labels[text(&it["key"])], text(&it["operator"]));
        let matches = if operator.ends_with("In") {
            items(&it["values"]).any(|it| it == value)
        } else {
            !value.is_null()
        };
        matches != operator.contains("Not")
    };
    selector["matchLabels"].as_object().into_iter().flatten().all(|(key, value)| labels[key] == *value)
        && items(&selector["matchExpressions"]).all(holds)
}

fn namespace(object: &Value) -> &str {
    text(&object["metadata"]["namespace"])
}

fn ip(pod: &Value) -> &str {
    text(&pod["status"]["podIP"])
}
