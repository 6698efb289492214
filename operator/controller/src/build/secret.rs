//! Builds and parses the cluster's Secrets.

use jiff::Timestamp;
use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::Secret;
use zeroize::Zeroizing;

use super::{BuildContext, labels};
use crate::keyring;
use crate::tls::Certificates;

/// The certificates of a cluster, as its Secret holds them.
pub type CertificateSecret = Option<Certificates>;

/// Annotations with the renewal times of the certificate and the CA, which avoid parsing the certificates.
const RENEW: &str = "moncluster.io/renew-after";
const RENEW_CA: &str = "moncluster.io/renew-authority-after";

/// Builds the Secret with the initial keys of new monitors. It is the cluster's identity, so it outlives the
/// MonCluster.
pub fn mon_keyring(scene: &BuildContext<'_>, now: Timestamp) -> Secret {
    let (mon, admin) = (keyring::new_key(now), keyring::new_key(now));
    secret(
        scene,
        &scene.cluster.names().mon_keyring(),
        false,
        &[("keyring", &keyring::mon_keyring(&mon, &admin))],
    )
}

/// Builds the Secret with the token of the HTTP endpoints.
pub fn token(scene: &BuildContext<'_>) -> Secret {
    secret(scene, &scene.cluster.names().token(), true, &[("token", &keyring::new_token())])
}

/// Builds the Secret for the status page. It is separate, so that RBAC can grant it without the admin token.
pub fn read_token(scene: &BuildContext<'_>, admin_token: &str, ca_bundle: &str) -> Secret {
    let content: [(&str, &str); 2] = [("token", &keyring::read_token(admin_token)), ("ca.crt", ca_bundle)];
    secret(scene, &scene.cluster.names().read_token(), true, &content)
}

/// Builds the Secret with the CA and the certificate of the HTTP endpoints.
pub fn tls(scene: &BuildContext<'_>, certificates: &Certificates) -> Secret {
    let Certificates {
        ca_bundle: authorities,
        ca_key: authority_key,
        renew_ca_at: authority_until,
        certificate,
        key,
        renew_at: until,
    } = certificates;
    let content: [(&str, &str); 4] =
        [("ca.crt", authorities), ("ca.key", authority_key), ("tls.crt", certificate), ("tls.key", key)];
    let mut secret = secret(scene, &scene.cluster.names().tls(), true, &content);
    secret.metadata.annotations =
        Some(labels::map([(RENEW, &until.to_string()), (RENEW_CA, &authority_until.to_string())]));
    secret
}

/// Builds the client Secret from the key of client.admin, with the entries that Rook and ceph-csi read.
pub fn client_keyring(scene: &BuildContext<'_>, key: &str) -> Secret {
    let content: [(&str, &str); 11] = [
        ("keyring", &keyring::admin_keyring(key)),
        ("userID", "admin"),
        ("userKey", key),
        ("adminID", "admin"),
        ("adminKey", key),
        ("ceph-username", "client.admin"),
        ("ceph-secret", key),
        ("fsid", scene.fsid.unwrap_or_default()),
        ("cluster-name", "ceph"),
        // Rook requires these entries. For an external cluster, its own script sets each to its name.
        ("mon-secret", "mon-secret"),
        ("admin-secret", "admin-secret"),
    ];
    secret(scene, &scene.cluster.names().client_keyring(), true, &content)
}

fn secret(scene: &BuildContext<'_>, name: &str, owned: bool, content: &[(&str, &str)]) -> Secret {
    Secret {
        metadata: labels::metadata(scene, name, None, owned),
        type_: Some("Opaque".into()),
        data: Some(
            content.iter().map(|(key, value)| ((*key).into(), ByteString(value.as_bytes().into()))).collect(),
        ),
        ..Secret::default()
    }
}

/// Returns the certificate's DNS names. The operator verifies the first one.
pub fn tls_names(cluster: &str, namespace: &str) -> Vec<String> {
    let service = moncluster_api::ObjectNames { cluster }.client_service();
    let base = format!("{service}.{namespace}.svc");
    vec![base.clone(), format!("{base}.cluster.local"), format!("*.{namespace}.svc"), "localhost".into()]
}

/// Returns the certificates in a Secret, or `None` if an entry is missing.
pub fn read_certificates(secret: &Secret) -> CertificateSecret {
    let annotation = |name: &str| secret.metadata.annotations.as_ref()?.get(name)?.parse::<Timestamp>().ok();
    Some(Certificates {
        ca_bundle: entry(secret, "ca.crt")?.to_string(),
        ca_key: entry(secret, "ca.key")?,
        renew_ca_at: annotation(RENEW_CA)?,
        certificate: entry(secret, "tls.crt")?.to_string(),
        key: entry(secret, "tls.key")?,
        renew_at: annotation(RENEW)?,
    })
}

/// Returns the monitor keyring in a Secret.
pub fn keyring_of(secret: &Secret) -> Option<Zeroizing<String>> {
    entry(secret, "keyring").filter(|text| text.contains("[mon.]"))
}

/// Returns the admin key in the client Secret.
pub fn client_key_of(secret: &Secret) -> Option<Zeroizing<String>> {
    entry(secret, "adminKey")
}

/// Returns the token in a Secret.
pub fn token_of(secret: &Secret) -> Option<Zeroizing<String>> {
    entry(secret, "token").filter(|token| token.len() >= 16)
}

fn entry(secret: &Secret, key: &str) -> Option<Zeroizing<String>> {
    let bytes = &secret.data.as_ref()?.get(key)?.0;
    Some(Zeroizing::new(std::str::from_utf8(bytes).ok()?.to_owned()))
}
