//! Certificates of the monitors' HTTP endpoints: a per-cluster CA, and one certificate shared by all members. Both
//! are renewed long before they expire, and the monitors reload them automatically.

use jiff::{SignedDuration, Timestamp};
use rcgen::{
    BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose,
};
use zeroize::Zeroizing;

/// Certificates in PEM, and when they must be renewed.
#[derive(Clone)]
pub struct Certificates {
    /// CA certificates, newest first. The previous CA may still be in use.
    pub ca_bundle: String,
    /// Key of the newest CA.
    pub ca_key: Zeroizing<String>,
    /// Time at which the CA must be renewed.
    pub renew_ca_at: Timestamp,
    /// The monitors' certificate.
    pub certificate: String,
    pub key: Zeroizing<String>,
    /// Time at which the certificate must be renewed.
    pub renew_at: Timestamp,
}

#[derive(Debug, thiserror::Error)]
#[error("cannot generate a certificate: {0}")]
pub struct CertificateError(#[from] rcgen::Error);

/// Validity periods. The certificate and the CA are renewed after two thirds of theirs.
const CERTIFICATE_DAYS: i64 = 365;
const CA_DAYS: i64 = 3650;
/// Backdating of certificates, to tolerate clock skew between nodes.
const BACKDATE: SignedDuration = SignedDuration::from_hours(1);

impl Certificates {
    /// Generates the certificates that are missing or due for renewal. Returns `None` if there are none.
    ///
    /// # Errors
    /// Fails if the CA key is unusable.
    pub fn renew(
        present: Option<&Self>,
        names: &[String],
        now: Timestamp,
    ) -> Result<Option<Self>, CertificateError> {
        match present {
            Some(present) if now < present.renew_at && now < present.renew_ca_at => Ok(None),
            Some(present) if now < present.renew_ca_at => {
                let key = KeyPair::from_pem(&present.ca_key)?;
                let (certificate, own_key) = issue(key, names, now)?;
                let until = renewal_time(now, CERTIFICATE_DAYS);
                Ok(Some(Self { certificate, key: own_key, renew_at: until, ..present.clone() }))
            }
            earlier => {
                let key = KeyPair::generate()?;
                let authority_key = Zeroizing::new(key.serialize_pem());
                let authority = ca_params(now).self_signed(&key)?.pem();
                let (certificate, own_key) = issue(key, names, now)?;
                // Monitors that have not reloaded yet still present a certificate of the previous CA.
                let earlier = earlier.map(|it| first_certificate(&it.ca_bundle)).unwrap_or_default();
                Ok(Some(Self {
                    ca_bundle: authority + earlier,
                    ca_key: authority_key,
                    renew_ca_at: renewal_time(now, CA_DAYS),
                    certificate,
                    key: own_key,
                    renew_at: renewal_time(now, CERTIFICATE_DAYS),
                }))
            }
        }
    }
}

impl std::fmt::Debug for Certificates {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { renew_at: until, renew_ca_at: authority_until, .. } = self;
        f.debug_struct("Certificates")
            .field("renew_at", until)
            .field("renew_ca_at", authority_until)
            .finish_non_exhaustive()
    }
}

fn renewal_time(now: Timestamp, days: i64) -> Timestamp {
    later(now, SignedDuration::from_hours(days * 24 * 2 / 3))
}

fn later(now: Timestamp, span: SignedDuration) -> Timestamp {
    now.checked_add(span).unwrap_or(Timestamp::MAX)
}

fn set_validity(params: &mut CertificateParams, now: Timestamp, days: i64) {
    let date = |time: Timestamp| {
        let date = time.to_zoned(jiff::tz::TimeZone::UTC).date();
        // Month and day fit in a u8.
        rcgen::date_time_ymd(i32::from(date.year()), date.month() as u8, date.day() as u8)
    };
    params.not_before = date(later(now, -BACKDATE));
    params.not_after = date(later(now, SignedDuration::from_hours((days + 1) * 24)));
}

fn ca_params(now: Timestamp) -> CertificateParams {
    let mut params = CertificateParams::default();
    params.distinguished_name.push(DnType::CommonName, "moncluster monitors");
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    set_validity(&mut params, now, CA_DAYS);
    params
}

fn issue(
    key: KeyPair,
    names: &[String],
    now: Timestamp,
) -> Result<(String, Zeroizing<String>), CertificateError> {
    let issuer = Issuer::new(ca_params(now), key);
    let mut params = CertificateParams::new(names.to_vec())?;
    params.distinguished_name.push(DnType::CommonName, "moncluster monitor");
    params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
    params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    params.use_authority_key_identifier_extension = true;
    set_validity(&mut params, now, CERTIFICATE_DAYS);
    let own = KeyPair::generate()?;
    let certificate = params.signed_by(&own, &issuer)?;
    Ok((certificate.pem(), Zeroizing::new(own.serialize_pem())))
}

/// Returns the first certificate of a PEM bundle.
fn first_certificate(pem: &str) -> &str {
    const END: &str = "-----END CERTIFICATE-----\n";
    pem.find(END).map_or("", |at| &pem[..at + END.len()])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn certificates_are_renewed_and_previous_ca_stays_trusted() {
        let names = ["a-mons.ceph.svc".to_owned()];
        let start: Timestamp = "2026-01-01T00:00:00Z".parse().unwrap();
        let made = Certificates::renew(None, &names, start).unwrap().unwrap();
        assert!(Certificates::renew(Some(&made), &names, start).unwrap().is_none());
        let half_a_year = later(start, SignedDuration::from_hours(24 * 182));
        assert!(Certificates::renew(Some(&made), &names, half_a_year).unwrap().is_none());
        let nine_months = later(start, SignedDuration::from_hours(24 * 275));
        let second = Certificates::renew(Some(&made), &names, nine_months).unwrap().unwrap();
        assert_eq!(second.ca_bundle, made.ca_bundle);
        assert!(second.certificate != made.certificate && second.renew_at > made.renew_at);
        let years = later(start, SignedDuration::from_hours(24 * 365 * 8));
        let third = Certificates::renew(Some(&second), &names, years).unwrap().unwrap();
        assert!(third.ca_bundle.ends_with(&made.ca_bundle) && third.ca_bundle != made.ca_bundle);
        assert!(!format!("{third:?}").contains("PRIVATE"));
    }
}
