//! `kubectl moncluster ui`: opens a monitor's status page.
//!
//! ```text
//!   browser --HTTP, loopback--> plugin --TLS--> kubectl port-forward --> monitor
//! ```
//! The plugin verifies the monitor's certificate, because browsers do not know the cluster's CA.

use std::io::{BufRead, BufReader};
use std::net::Ipv4Addr;
use std::process::{Command, ExitCode, Stdio};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use k8s_openapi::api::core::v1::Secret;
use moncluster_api::ObjectNames;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::{ClientConfig, RootCertStore};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::mpsc;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

use crate::args::UiOptions;
use crate::cluster::ClusterClient;
use crate::kubectl::Kubectl;
use crate::screen::{PodLine, Screen};

const FORWARD_TIMEOUT: Duration = Duration::from_secs(10);

/// Everything that is needed to serve the page of one monitor.
pub(crate) struct Page {
    options: UiOptions,
    pod: PodLine,
    token: String,
    tls: TlsConnector,
}

/// Selects the monitor and reads the read-only token.
pub(crate) async fn prepare(access: &ClusterClient, options: UiOptions) -> Result<Page> {
    let pod = select_pod(&access.screen().await?, options.member.as_deref())?;
    let name = ObjectNames { cluster: &access.name }.read_token();
    let secret = access.object::<Secret>(&name).await?;
    let data = secret.and_then(|secret| secret.data).unwrap_or_default();
    let entry = |key: &str| {
        data.get(key).with_context(|| format!("Secret {name} has no {key}: is the operator up to date?"))
    };
    let mut roots = RootCertStore::empty();
    for certificate in CertificateDer::pem_slice_iter(&entry("ca.crt")?.0) {
        roots.add(certificate?)?;
    }
    #[expect(deprecated, reason = "ring lacks post-quantum key exchange, but is the project's only provider")]
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let config = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()?
        .with_root_certificates(roots)
        .with_no_client_auth();
    let token = String::from_utf8(entry("token")?.0.clone())?;
    Ok(Page { options, pod, token, tls: Arc::new(config).into() })
}

/// Returns the named member's pod. By default that is the leader's, which knows most, or else one that answers.
fn select_pod(screen: &Screen, member: Option<&str>) -> Result<PodLine> {
    let member = member.map(|name| name.strip_prefix("mon.").unwrap_or(name));
    let running = screen.pods.iter().filter(|pod| pod.state == "Running");
    let last_seen = |pod: &PodLine| {
        let status = screen.status.members.iter().find(|it| it.name.as_str() == pod.member)?;
        Some((
            screen.status.quorum.leader.as_ref() == Some(&status.name),
            status.in_quorum,
            status.last_seen_time,
        ))
    };
    let pod =
        running.filter(|pod| member.is_none_or(|name| pod.member == name)).max_by_key(|pod| last_seen(pod));
    pod.cloned().with_context(|| match member {
        Some(name) => format!("mon.{name} has no running pod: see kubectl moncluster members"),
        None => "no monitor pod is running: see kubectl moncluster doctor".to_owned(),
    })
}

/// Serves the page on loopback until the plugin is interrupted or the port forwarding ends.
pub(crate) async fn serve(access: &ClusterClient, context: Option<&str>, page: Page) -> Result<ExitCode> {
    let Page { options, pod, token, tls } = page;
    let (mut interrupt, mut terminate) = (signal(SignalKind::interrupt())?, signal(SignalKind::terminate())?);
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, options.port)).await;
    let listener =
        listener.with_context(|| format!("cannot listen on port {}: choose another --port", options.port))?;
    let (_forward, port, mut ports) = forward(access, context, &pod).await?;

    let url = format!("http://{}/ui#token={token}", listener.local_addr()?);
    println!("mon.{}, read-only, until you press Ctrl-C:\n{url}", pod.member);
    if !options.no_browser {
        let opener = if cfg!(target_os = "macos") { "open" } else { "xdg-open" };
        // Without a desktop, the printed URL is enough.
        std::thread::spawn(move || {
            Command::new(opener).arg(url).stdout(Stdio::null()).stderr(Stdio::null()).status()
        });
    }
    loop {
        tokio::select! {
            accepted = listener.accept() => drop(tokio::spawn(relay(accepted?.0, port, tls.clone()))),
            None = ports.recv() => bail!("lost the connection to pod {}: run the command again", pod.name),
            _ = interrupt.recv() => return Ok(ExitCode::SUCCESS),
            _ = terminate.recv() => return Ok(ExitCode::SUCCESS),
        }
    }
}

/// Forwards a local port to a pod's HTTP endpoint. Returns the process, the port, and a channel that closes when it exits.
async fn forward(
    access: &ClusterClient,
    context: Option<&str>,
    pod: &PodLine,
) -> Result<(Kubectl, u16, mpsc::UnboundedReceiver<u16>)> {
    let mut kubectl = Kubectl::command("port-forward", &access.namespace, context);
    kubectl
        .arg("--address=127.0.0.1")
        .arg(format!("pod/{}", pod.name))
        .arg(format!(":{}", pod.admin_port.context("the pod has no HTTP port")?));
    let mut forward = Kubectl::spawn(kubectl.stdout(Stdio::piped()))?;
    let output = BufReader::new(forward.0.stdout.take().context("kubectl has no output")?);
    // Its output must be read until it exits.
    let (sender, mut ports) = mpsc::unbounded_channel();
    std::thread::spawn(move || {
        output
            .lines()
            .map_while(Result::ok)
            .filter_map(|line| parse_port(&line))
            .try_for_each(|port| sender.send(port))
    });
    let port = tokio::time::timeout(FORWARD_TIMEOUT, ports.recv()).await.ok().flatten();
    let port =
        port.with_context(|| format!("cannot forward a port to pod {}: try another --member", pod.name))?;
    Ok((forward, port, ports))
}

/// Returns the findings of `mon doctor` as JSON, with the name of the monitor that was asked. The API server's proxy
/// would drop the token.
pub(crate) async fn findings(
    access: &ClusterClient,
    context: Option<&str>,
) -> Result<(String, serde_json::Value)> {
    let Page { pod, token, tls, .. } =
        prepare(access, UiOptions { member: None, port: 0, no_browser: true }).await?;
    let (_forward, port, _ports) = forward(access, context, &pod).await?;
    let mut monitor = connect(port, &tls).await?;
    let request = format!(
        "GET /v1/doctor HTTP/1.0\r\nHost: localhost\r\nAuthorization: Bearer {}\r\n\r\n",
        token.trim()
    );
    monitor.write_all(request.as_bytes()).await?;
    let mut response = Vec::new();
    // The monitor may close the connection without a TLS shutdown. A truncated body does not parse.
    let _closed = monitor.take(1 << 20).read_to_end(&mut response).await;
    let response = String::from_utf8_lossy(&response);
    let (head, body) = response.split_once("\r\n\r\n").context("no response")?;
    ensure!(head.split(' ').nth(1) == Some("200"), "{}", head.lines().next().unwrap_or_default());
    Ok((pod.member, serde_json::from_str(body)?))
}

async fn connect(port: u16, tls: &TlsConnector) -> Result<TlsStream<TcpStream>> {
    let stream = TcpStream::connect((Ipv4Addr::LOCALHOST, port)).await?;
    Ok(tls.connect(ServerName::try_from("localhost")?, stream).await?)
}

async fn relay(mut browser: TcpStream, port: u16, tls: TlsConnector) {
    match connect(port, &tls).await {
        // Either side may close an idle connection without a TLS shutdown.
        Ok(mut monitor) => drop(tokio::io::copy_bidirectional(&mut browser, &mut monitor).await),
        Err(error) => eprintln!("cannot connect to the monitor: {error:#}"),
    }
}

/// Parses kubectl's line `Forwarding from 127.0.0.1:PORT -> 7480`.
fn parse_port(line: &str) -> Option<u16> {
    line.strip_prefix("Forwarding from 127.0.0.1:")?.split(' ').next()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_leader_is_preferred_and_no_quorum_is_needed() {
        let mut screen: Screen = serde_json::from_str(include_str!("../testdata/full.json")).unwrap();
        let leader = screen.status.quorum.leader.take().unwrap();
        screen.status.members.iter_mut().for_each(|member| member.in_quorum = false);
        assert!(select_pod(&screen, None).is_ok());
        screen.status.quorum.leader = Some(leader.clone());
        assert_eq!(select_pod(&screen, None).unwrap().member, leader.as_str());
        assert!(select_pod(&screen, Some("mon.x")).unwrap_err().to_string().starts_with("mon.x has no"));
        assert_eq!(parse_port("Forwarding from 127.0.0.1:40123 -> 7480"), Some(40123));
    }
}
