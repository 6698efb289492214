//! The file with the S3 endpoint and credentials. Its keys are those of the AWS CLI's config file.
//!
//! There is no default endpoint, and credentials are not looked up anywhere else: a backup contains every key of the cluster.

use std::collections::BTreeMap;

use rusty_s3::{Bucket, Credentials, UrlStyle};

pub(super) struct S3Config {
    pub(super) bucket: Bucket,
    pub(super) credentials: Credentials,
    /// A PEM file with the certificate authorities of the endpoint.
    pub(super) ca_bundle: Option<String>,
}

const KEYS: [&str; 7] = [
    "endpoint_url",
    "region",
    "aws_access_key_id",
    "aws_secret_access_key",
    "aws_session_token",
    "addressing_style",
    "ca_bundle",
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
        let mut required = |key| values.remove(key).ok_or_else(|| format!("{key} is missing"));
        let endpoint = required("endpoint_url")?.parse().map_err(|error| format!("endpoint_url: {error}"))?;
        let (key, secret) = (required("aws_access_key_id")?, required("aws_secret_access_key")?);
        let style = match values.get("addressing_style").map(String::as_str) {
            None | Some("path") => UrlStyle::Path,
            Some("virtual") => UrlStyle::VirtualHost,
            Some(_) => return Err("addressing_style must be path or virtual".into()),
        };
        let region = values.remove("region").unwrap_or_else(|| "us-east-1".into());
        let bucket = Bucket::new(endpoint, style, bucket.to_owned(), region);
        Ok(Self {
            bucket: bucket.map_err(|error| format!("invalid endpoint_url or bucket name: {error}"))?,
            credentials: match values.remove("aws_session_token") {
                Some(token) => Credentials::new_with_token(key, secret, token),
                None => Credentials::new(key, secret),
            },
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
        let config = S3Config::parse(&format!("{keys}endpoint_url = http://127.0.0.1:1"), "b").unwrap();
        assert_eq!(config.bucket.base_url().as_str(), "http://127.0.0.1:1/b/");
    }
}
