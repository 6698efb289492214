//! Certificate expiry, which administrators need to know in advance.

use rustls::pki_types::CertificateDer;

/// Returns `notAfter` in Unix seconds, or `None` if the certificate is invalid.
pub(super) fn expiry(certificate: &CertificateDer<'_>) -> Option<i64> {
    let (_, certificate) = x509_parser::parse_x509_certificate(certificate).ok()?;
    Some(certificate.validity().not_after.timestamp())
}

#[cfg(test)]
mod tests {
    use rcgen::{CertificateParams, KeyPair, date_time_ymd};

    use super::*;

    #[test]
    fn parses_expiry_before_and_after_2050() {
        for (year, wanted) in [(1999, 946_598_400), (2031, 1_956_441_600), (2061, 2_903_212_800)] {
            let mut params = CertificateParams::new(vec!["mon".to_owned()]).unwrap();
            params.not_before = date_time_ymd(1990, 1, 1);
            params.not_after = date_time_ymd(year, 12, 31);
            let certificate = params.self_signed(&KeyPair::generate().unwrap()).unwrap();
            assert_eq!(expiry(certificate.der()), Some(wanted), "{year}");
            assert_eq!(expiry(&certificate.der()[..100].into()), None);
        }
    }
}
