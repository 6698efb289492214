//! The file with the S3 endpoint and credentials. Its keys are those of the AWS CLI's config file.
//!
//! There is no default endpoint, and credentials are not looked up anywhere else: a backup contains every key of the cluster.

use std::collections::BTreeMap;

use rusty_s3::{Bucket, Credentials, UrlStyle};

use super::web_identity::WebIdentity;

pub(super) struct S3Config {
    pub(super) bucket: Bucket,
    pub(super) identity: Identity,
    /// A PEM file with the certificate authorities of the endpoint.
    pub(super) ca_bundle: Option<String>,
}

pub(super) enum Identity {
    Keys(Credentials),
    Web(WebIdentity),
}

const KEYS: [&str; 11] = [
    "endpoint_url",
    "region",
    "aws_access_key_id",
    "aws_secret_access_key",
    "aws_session_token",
    "addressing_style",
    "ca_bundle",
    "role_arn",
    "role_session_name",
    "web_identity_token_file",
    "sts_endpoint_url",
];

impl S3Config {
    /// Errors never quote the file: any line may be a secret.
    pub(super) fn parse(text: &str, bucket: &str) -> Result<Self, String> {
        let mut values = BTreeMap::new();
        for (line, number) in text.lines().map(str::trim).zip(1..) {
            if line.is_empty() || line.starts_with(['#', ';']) || line == "[default]" {
                continue;
            }
            let pair = line.split_once('=').filter(|(key, _)| KEYS.contains(&key.trim()));
            let (key, value) = pair
                .ok_or_else(|| format!("line {number} is not KEY = VALUE with one of {}", KEYS.join(", ")))?;
            values.insert(key.trim(), value.trim().to_owned());
        }
        let required = |key| values.get(key).cloned().ok_or_else(|| format!("{key} is missing"));
        let endpoint = required("endpoint_url")?.parse().map_err(|error| format!("endpoint_url: {error}"))?;
        let has = |start: &str| values.keys().any(|key| key.starts_with(start));
        let identity = if !["role_", "web_", "sts_"].into_iter().any(has) {
            let (key, secret) = (required("aws_access_key_id")?, required("aws_secret_access_key")?);
            Identity::Keys(match required("aws_session_token") {
                Ok(token) => Credentials::new_with_token(key, secret, token),
                Err(_) => Credentials::new(key, secret),
            })
        } else if has("aws_") {
            return Err("give either access keys or a web identity".into());
        } else {
            Identity::Web(WebIdentity {
                endpoint: required("sts_endpoint_url")?,
                role: required("role_arn")?,
                session: required("role_session_name").unwrap_or_else(|_| "moncluster".into()),
                token_file: required("web_identity_token_file")?,
            })
        };
        let style = match values.get("addressing_style").map(String::as_str) {
            None | Some("path") => UrlStyle::Path,
            Some("virtual") => UrlStyle::VirtualHost,
            Some(_) => return Err("addressing_style must be path or virtual".into()),
        };
        let region = values.remove("region").unwrap_or_else(|| "us-east-1".into());
        let bucket = Bucket::new(endpoint, style, bucket.to_owned(), region);
        Ok(Self {
            bucket: bucket.map_err(|error| format!("invalid endpoint_url or bucket name: {error}"))?,
            identity,
            ca_bundle: values.remove("ca_bundle"),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn endpoint_and_credentials_are_required_and_never_quoted() {
        let keys = "[default]\naws_access_key_id = id\naws_secret_access_key = hidden\n";
        let error = |text: &str| S3Config::parse(text, "b").err().unwrap();
        assert_eq!(error(keys), "endpoint_url is missing");
        assert_eq!(error("endpoint_url = http://127.0.0.1:1"), "aws_access_key_id is missing");
        assert!(error("\nsecret = hidden").starts_with("line 2 ") && !error("hidden").contains("hidden"));
        assert_eq!(error("endpoint_url = http://127.0.0.1:1\nrole_arn = r"), "sts_endpoint_url is missing");
        assert!(error(&format!("{keys}endpoint_url = http://127.0.0.1:1\nrole_arn = r")).contains("either"));
        let config = S3Config::parse(&format!("{keys}endpoint_url = http://127.0.0.1:1"), "b").unwrap();
        assert_eq!(config.bucket.base_url().as_str(), "http://127.0.0.1:1/b/");
    }
}
