//! The HTTP agent for S3 and for the client commands of `mon`. It chooses proxies and trusts certificates as curl does.

use std::io::{Read, Write};
use std::net::IpAddr;
use std::path::PathBuf;
use std::sync::Arc;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::crypto::{
    CryptoProvider, WebPkiSupportedAlgorithms, ring, verify_tls12_signature, verify_tls13_signature,
};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{
    CertificateError, ClientConfig, ClientConnection, DigitallySignedStruct, RootCertStore, SignatureScheme,
    StreamOwned,
};
use ureq::config::Config;
use ureq::http::Uri;
use ureq::unversioned::resolver::DefaultResolver;
use ureq::unversioned::transport::{
    Buffers, ConnectProxyConnector, ConnectionDetails, Connector, Either, LazyBuffers, NextTimeout,
    TcpConnector, Transport, TransportAdapter,
};
use ureq::{Agent, Proxy, ProxyProtocol};

/// Where Debian, EL and SUSE keep the system's CAs.
const SYSTEM_CA_BUNDLES: [&str; 3] =
    ["/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/ca-bundle.pem"];

/// Creates an agent that trusts these certificates. They replace the TLS settings of `config`.
#[must_use]
pub fn create(config: Config, trusted: Vec<CertificateDer<'static>>) -> Agent {
    let tls = TlsConnector(Arc::new(Trust::new(trusted)));
    let connector = ().chain(ConnectProxyConnector::default()).chain(TcpConnector::default()).chain(tls);
    Agent::with_parts(config, connector, DefaultResolver::default())
}

/// Returns the file with the CAs that the system trusts.
#[must_use]
pub fn system_ca_bundle() -> Option<PathBuf> {
    let named = std::env::var_os("SSL_CERT_FILE").filter(|file| !file.is_empty()).map(PathBuf::from);
    // A file that cannot be looked up is returned, so that reading it gives the reason.
    let usual =
        || SYSTEM_CA_BUNDLES.map(PathBuf::from).into_iter().find(|file| file.try_exists().unwrap_or(true));
    named.or_else(usual)
}

/// Parses a PEM file.
///
/// # Errors
/// When it is invalid, or has no certificate.
pub fn parse_certificates(pem: &str) -> Result<Vec<CertificateDer<'static>>, String> {
    match CertificateDer::pem_slice_iter(pem.as_bytes()).collect::<Result<Vec<_>, _>>() {
        Ok(certificates) if certificates.is_empty() => Err("it contains no certificate".into()),
        parsed => parsed.map_err(|error| error.to_string()),
    }
}

/// Returns the proxy that the environment sets for the URL's scheme. Loopback has none.
///
/// # Errors
/// When the URL or its proxy is invalid. The error does not quote the proxy, which may have a password.
pub fn proxy_for(url: &str, variable: impl Fn(&str) -> Option<String>) -> Result<Option<Proxy>, String> {
    let uri: Uri = url.parse().map_err(|error| format!("{url} is not a valid URL: {error}"))?;
    let host = bare_host(&uri);
    if host == "localhost" || host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback()) {
        return Ok(None);
    }
    let either_case = |name: &str| {
        let set = |name: String| variable(&name).filter(|value| !value.is_empty()).map(|value| (name, value));
        set(name.into()).or_else(|| set(name.to_uppercase()))
    };
    let is_exempt = |entry: &str| match entry.trim().trim_start_matches("*.").trim_start_matches('.') {
        prefix if prefix.ends_with('*') => host.starts_with(prefix.trim_end_matches('*')),
        domain => host == domain || host.strip_suffix(domain).is_some_and(|rest| rest.ends_with('.')),
    };
    if either_case("no_proxy").is_some_and(|(_, list)| list.split(',').any(is_exempt)) {
        return Ok(None);
    }
    let of_scheme = either_case(&format!("{}_proxy", uri.scheme_str().unwrap_or("http")));
    let Some((name, value)) = of_scheme.or_else(|| either_case("all_proxy")) else { return Ok(None) };
    match Proxy::new(&value) {
        Ok(proxy) if matches!(proxy.protocol(), ProxyProtocol::Http | ProxyProtocol::Https) => {
            Ok(Some(proxy))
        }
        Ok(_) | Err(_) => Err(format!(
            "the variable {name} is not the URL of an HTTP proxy: set it to http://HOST:PORT, or add {host} to no_proxy"
        )),
    }
}

fn bare_host(uri: &Uri) -> &str {
    uri.host().unwrap_or_default().trim_matches(['[', ']'])
}

/// Trusts the configured certificates as CAs, and as the server's own. `openssl req -x509` marks a self-signed
/// certificate as a CA, which rustls alone rejects for a server.
#[derive(Debug)]
struct Trust {
    certificates: Vec<CertificateDer<'static>>,
    roots: RootCertStore,
    algorithms: WebPkiSupportedAlgorithms,
}

impl Trust {
    fn new(certificates: Vec<CertificateDer<'static>>) -> Self {
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(certificates.iter().cloned());
        Self { certificates, roots, algorithms: provider().signature_verification_algorithms }
    }
}

impl ServerCertVerifier for Trust {
    fn verify_server_cert(
        &self,
        server: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        _ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        let parsed = ParsedCertificate::try_from(server)?;
        if !self.certificates.contains(server) {
            verify_server_cert_signed_by_trust_anchor(
                &parsed,
                &self.roots,
                intermediates,
                now,
                self.algorithms.all,
            )?;
            return verify_server_name(&parsed, name).map(|()| ServerCertVerified::assertion());
        }
        let (_, fields) =
            x509_parser::parse_x509_certificate(server).map_err(|_| CertificateError::BadEncoding)?;
        let now = i64::try_from(now.as_secs()).unwrap_or(i64::MAX);
        if now < fields.validity().not_before.timestamp() {
            return Err(CertificateError::NotValidYet.into());
        }
        if now > fields.validity().not_after.timestamp() {
            return Err(CertificateError::Expired.into());
        }
        // The common name counts only without alternative names.
        let mut common_names = fields.subject().iter_common_name().filter_map(|common| common.as_str().ok());
        let is_named = matches!(fields.subject_alternative_name(), Ok(None))
            && common_names.any(|common| common.eq_ignore_ascii_case(&name.to_str()));
        if !is_named {
            verify_server_name(&parsed, name)?;
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls12_signature(message, certificate, signed, &self.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls13_signature(message, certificate, signed, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}

/// Replaces ureq's TLS connector, which takes no verifier.
#[derive(Debug)]
struct TlsConnector(Arc<Trust>);

struct TlsTransport {
    buffers: LazyBuffers,
    stream: StreamOwned<ClientConnection, TransportAdapter>,
}

impl<In: Transport> Connector<In> for TlsConnector {
    type Out = Either<In, TlsTransport>;

    fn connect(
        &self,
        to: &ConnectionDetails<'_>,
        below: Option<In>,
    ) -> Result<Option<Self::Out>, ureq::Error> {
        let below = match below {
            Some(below) if to.needs_tls() => below,
            plain => return Ok(plain.map(Either::A)),
        };
        let config = ClientConfig::builder_with_provider(provider().into())
            .with_safe_default_protocol_versions()?
            .dangerous()
            .with_custom_certificate_verifier(self.0.clone())
            .with_no_client_auth();
        let name = ServerName::try_from(bare_host(to.uri).to_owned());
        let name = name.map_err(|_| ureq::Error::Tls("the host name is invalid"))?;
        let mut connection = ClientConnection::new(config.into(), name)?;
        let mut socket = TransportAdapter::new(below.boxed(), to.current_time.clone());
        socket.set_timeout(to.timeout);
        connection.complete_io(&mut socket)?;
        let buffers = LazyBuffers::new(to.config.input_buffer_size(), to.config.output_buffer_size());
        Ok(Some(Either::B(TlsTransport { buffers, stream: StreamOwned::new(connection, socket) })))
    }
}

impl Transport for TlsTransport {
    fn buffers(&mut self) -> &mut dyn Buffers {
        &mut self.buffers
    }

    fn transmit_output(&mut self, amount: usize, timeout: NextTimeout) -> Result<(), ureq::Error> {
        self.stream.sock.set_timeout(timeout);
        Ok(self.stream.write_all(&self.buffers.output()[..amount])?)
    }

    fn await_input(&mut self, timeout: NextTimeout) -> Result<bool, ureq::Error> {
        self.stream.sock.set_timeout(timeout);
        let amount = self.stream.read(self.buffers.input_append_buf())?;
        self.buffers.input_appended(amount);
        Ok(amount > 0)
    }

    fn is_open(&mut self) -> bool {
        self.stream.sock.get_mut().is_open()
    }

    fn is_tls(&self) -> bool {
        true
    }
}

impl std::fmt::Debug for TlsTransport {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("TlsTransport")
    }
}

#[expect(deprecated, reason = "ring lacks post-quantum key exchange, but is the project's only provider")]
fn provider() -> CryptoProvider {
    ring::default_provider()
}

#[cfg(test)]
mod tests {
    use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, KeyPair, date_time_ymd};

    use super::*;

    /// Returns what `openssl req -x509 -subj /CN=mon` writes.
    fn self_signed(names: &[&str], last_year: i32) -> CertificateDer<'static> {
        let mut params =
            CertificateParams::new(names.iter().map(ToString::to_string).collect::<Vec<_>>()).unwrap();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.distinguished_name.push(DnType::CommonName, "mon");
        params.not_after = date_time_ymd(last_year, 1, 1);
        params.self_signed(&KeyPair::generate().unwrap()).unwrap().der().clone()
    }

    #[test]
    fn a_configured_self_signed_certificate_is_trusted_for_its_names_until_it_expires() {
        let (named, unnamed) = (self_signed(&["127.0.0.1"], 2999), self_signed(&[], 2999));
        let expired = self_signed(&["127.0.0.1"], 2001);
        let trust = Trust::new(vec![named.clone(), unnamed.clone(), expired.clone()]);
        let accepts = |certificate: &CertificateDer<'_>, name: &str| {
            trust
                .verify_server_cert(certificate, &[], &name.try_into().unwrap(), &[], UnixTime::now())
                .is_ok()
        };
        assert!(accepts(&named, "127.0.0.1") && accepts(&unnamed, "mon"));
        assert!(!accepts(&named, "mon") && !accepts(&unnamed, "other") && !accepts(&expired, "127.0.0.1"));
        assert!(!accepts(&self_signed(&["127.0.0.1"], 2999), "127.0.0.1"), "the same names, another key");
    }

    #[test]
    fn a_proxy_applies_to_its_scheme_and_never_to_loopback() {
        let proxy = |url: &str| {
            let variable = |name: &str| match name {
                "HTTPS_PROXY" => Some("http://proxy.test:3128".to_owned()),
                "no_proxy" => Some("10.0.0.1, .lab.test".to_owned()),
                _ => None,
            };
            proxy_for(url, variable).unwrap().map(|proxy| proxy.port())
        };
        assert_eq!(proxy("https://mon.otherlab.test:7480"), Some(3128));
        for host in ["127.0.0.1", "[::1]", "localhost", "10.0.0.1", "mon.lab.test"] {
            assert_eq!(proxy(&format!("https://{host}:7480")), None, "{host}");
        }
        assert_eq!(proxy("http://mon.otherlab.test:7480"), None);
    }

    #[test]
    fn an_invalid_proxy_is_an_error_and_an_empty_one_is_none() {
        let proxy =
            |value: &str| proxy_for("https://s3.test", |name| (name == "ALL_PROXY").then(|| value.into()));
        for value in ["http://user:hidden@a b", "socks5://user:hidden@proxy.test", "ftp://proxy.test"] {
            let error = proxy(value).unwrap_err();
            assert!(error.contains("ALL_PROXY") && !error.contains("hidden"), "{error}");
        }
        assert!(proxy("").unwrap().is_none() && proxy("proxy.test:3128").unwrap().is_some());
    }
}
