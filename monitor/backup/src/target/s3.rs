//! Backups in an S3 bucket. `rusty-s3` signs the requests and `ureq` sends them. Signed URLs never appear in errors.

use std::io::{self, Read, Write};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use base64::prelude::{BASE64_STANDARD, Engine};
use md5::{Digest, Md5};
use rusty_s3::actions::{CompleteMultipartUploadResponse, CreateMultipartUpload, ListObjectsV2};
use rusty_s3::{Bucket, Credentials, S3Action};
use ureq::Agent;
use ureq::http::response::Parts;
use ureq::http::{Request, StatusCode};
use zeroize::Zeroizing;

use super::Upload;
use super::s3_config::{Identity, S3Config};
use super::s3_http::with_retries;
use crate::Error;

pub(super) struct S3 {
    agent: Agent,
    /// The agent for the STS endpoint of a web identity, which may need another proxy.
    sts_agent: Agent,
    bucket: Bucket,
    identity: Identity,
    /// The credentials of a web identity, and when they were issued.
    assumed: Mutex<Option<(Credentials, Instant)>>,
    /// Empty, or ends with a slash.
    prefix: String,
}

/// A multipart upload; only one part is in memory.
struct Multipart<'a> {
    s3: &'a S3,
    object: String,
    /// The upload ID; `None` once the upload is complete.
    id: Option<String>,
    part: Vec<u8>,
    etags: Vec<String>,
}

/// A download in ranges, so that a broken or stalled connection repeats only one range.
struct Download<'a> {
    s3: &'a S3,
    object: String,
    range: io::Cursor<Vec<u8>>,
    /// The start of the next range; `None` after the last one.
    next: Option<u64>,
}

/// S3 allows 10,000 parts of at least 5 MiB.
const PART_BYTES: usize = 8 << 20;
const PARTS_MAX: usize = 10_000;
const LIST_PAGES_MAX: usize = 1000;
const SIGNATURE_LIFETIME: Duration = Duration::from_secs(900);
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(120);
/// A listing reads only the manifest of each backup.
const FIRST_RANGE_BYTES: u64 = 64 << 10;
/// Half the lifetime of a web identity's credentials.
const RENEWAL_INTERVAL: Duration = Duration::from_secs(1800);
/// The XML namespaces of Google Cloud Storage and of S3.
const NAMESPACES: (&str, &str) =
    ("http://doc.s3.amazonaws.com/2006-03-01", "http://s3.amazonaws.com/doc/2006-03-01/");

impl S3 {
    /// `path` is `BUCKET` or `BUCKET/PREFIX`.
    pub(super) fn new(path: &str, config: Option<&Path>) -> Result<Self, Error> {
        let file = config.ok_or_else(|| {
            let why =
                "an S3 target needs a file with its endpoint and credentials: set --backup-s3-config-file";
            Error::Target(why.into())
        })?;
        let invalid = |why: String| Error::Target(format!("cannot use {}: {why}", file.display()));
        let text = Zeroizing::new(std::fs::read_to_string(file).map_err(|error| invalid(error.to_string()))?);
        let (bucket, prefix) = path.split_once('/').unwrap_or((path, ""));
        let S3Config { bucket, identity, ca_bundle } = S3Config::parse(&text, bucket).map_err(invalid)?;
        let prefix =
            prefix.split('/').filter(|part| !part.is_empty()).map(|part| format!("{part}/")).collect();
        let agent_for = |url: &str| {
            let ca_bundle = ca_bundle.as_deref().map(PathBuf::from).or_else(crate::agent::system_ca_bundle);
            create_agent(url, ca_bundle.as_deref(), |name| std::env::var(name).ok()).map_err(invalid)
        };
        let agent = agent_for(bucket.base_url().as_str())?;
        Ok(Self {
            sts_agent: match &identity {
                Identity::Web(identity) => agent_for(&identity.endpoint)?,
                Identity::Keys(_) => agent.clone(),
            },
            agent,
            bucket,
            identity,
            assumed: Mutex::default(),
            prefix,
        })
    }

    pub(super) fn create(&self, file: &str) -> Result<Box<dyn Upload + '_>, Error> {
        let object = format!("{}{file}", self.prefix);
        let credentials = self.credentials()?;
        let action = self.bucket.create_multipart_upload(Some(&credentials), &object);
        let created = CreateMultipartUpload::parse_response(&self.text("start an upload", &action, &[])?);
        let id = created.map_err(|error| self.failed("start an upload", error))?.upload_id().to_owned();
        Ok(Box::new(Multipart { s3: self, object, id: Some(id), part: Vec::new(), etags: Vec::new() }))
    }

    pub(super) fn open(&self, file: &str) -> Result<Box<dyn Read + '_>, Error> {
        let object = format!("{}{file}", self.prefix);
        let mut download = Download { s3: self, object, range: Default::default(), next: None };
        download.fetch(0, FIRST_RANGE_BYTES)?;
        Ok(Box::new(download))
    }

    pub(super) fn list(&self) -> Result<Vec<(String, u64)>, Error> {
        let (mut files, mut token) = (Vec::new(), None::<String>);
        for _ in 0..LIST_PAGES_MAX {
            let credentials = self.credentials()?;
            let mut action = self.bucket.list_objects_v2(Some(&credentials));
            action.with_prefix(self.prefix.as_str());
            action.with_delimiter("/");
            if let Some(token) = token.take() {
                action.with_continuation_token(token);
            }
            let page = ListObjectsV2::parse_response(&self.text("list backups", &action, &[])?);
            let page = page.map_err(|error| self.failed("list backups", error))?;
            files.extend(page.contents.iter().filter_map(|object| {
                Some((object.key.strip_prefix(&self.prefix)?.to_owned(), object.size.unwrap_or(0)))
            }));
            token = page.next_continuation_token;
            if token.is_none() {
                return Ok(files);
            }
        }
        Err(self.failed("list backups", "too many objects; use a prefix that has only backups"))
    }

    pub(super) fn remove(&self, file: &str) -> Result<(), Error> {
        let object = format!("{}{file}", self.prefix);
        let credentials = self.credentials()?;
        let action = self.bucket.delete_object(Some(&credentials), &object);
        self.send(&format!("delete {object}"), &action, None, &[]).map(drop)
    }

    fn credentials(&self) -> Result<Credentials, Error> {
        let identity = match &self.identity {
            Identity::Keys(credentials) => return Ok(credentials.clone()),
            Identity::Web(identity) => identity,
        };
        let mut assumed = self.assumed.lock().unwrap_or_else(PoisonError::into_inner);
        let current = match assumed.take().filter(|(_, issued)| issued.elapsed() < RENEWAL_INTERVAL) {
            Some(current) => current,
            None => (identity.assume_role(&self.sts_agent).map_err(Error::Target)?, Instant::now()),
        };
        Ok(assumed.insert(current).0.clone())
    }

    fn send<'a, A: S3Action<'a>>(
        &self,
        what: &str,
        action: &A,
        header: Option<(&str, &str)>,
        body: &[u8],
    ) -> Result<(Parts, Vec<u8>), Error> {
        let send = || {
            let request =
                Request::builder().method(A::METHOD.to_str()).uri(action.sign(SIGNATURE_LIFETIME).as_str());
            self.agent.run(
                header
                    .iter()
                    .fold(request, |request, (name, value)| request.header(*name, *value))
                    .body(body)?,
            )
        };
        with_retries(send, |body| body.with_config().read_to_vec()).map_err(|why| self.failed(what, why))
    }

    fn text<'a>(&self, what: &str, action: &impl S3Action<'a>, body: &[u8]) -> Result<String, Error> {
        let (_, reply) = self.send(what, action, None, body)?;
        Ok(String::from_utf8_lossy(&reply).replacen(NAMESPACES.0, NAMESPACES.1, 1))
    }

    fn failed(&self, what: &str, why: impl std::fmt::Display) -> Error {
        Error::Target(format!("cannot {what} at {}: {why}", self.bucket.base_url()))
    }
}

fn create_agent(
    url: &str,
    ca_bundle: Option<&Path>,
    variable: impl Fn(&str) -> Option<String>,
) -> Result<Agent, String> {
    let read = |file: &Path| {
        let pem =
            std::fs::File::open(file).and_then(mon_types::input::read).map_err(|error| error.to_string());
        let parsed = pem.and_then(|pem| crate::agent::parse_certificates(&String::from_utf8_lossy(&pem)));
        parsed.map_err(|why| format!("the CA bundle {}: {why}", file.display()))
    };
    let proxy = crate::agent::proxy_for(url, variable)?;
    let needs_tls = url.to_ascii_lowercase().starts_with("https:")
        || proxy.as_ref().is_some_and(|proxy| proxy.protocol() == ureq::ProxyProtocol::Https);
    let trusted = match needs_tls {
        true => read(ca_bundle.ok_or("this system has no CA certificates for HTTPS: set ca_bundle")?)?,
        false => Vec::new(),
    };
    let config = Agent::config_builder()
        .proxy(proxy)
        .http_status_as_error(false)
        .max_redirects(0)
        .timeout_connect(Some(CONNECT_TIMEOUT))
        .timeout_send_body(Some(REQUEST_TIMEOUT))
        .timeout_recv_response(Some(REQUEST_TIMEOUT))
        .timeout_recv_body(Some(REQUEST_TIMEOUT))
        .build();
    Ok(crate::agent::create(config, trusted))
}

impl Download<'_> {
    fn fetch(&mut self, start: u64, bytes: u64) -> Result<(), Error> {
        let (s3, what, credentials) = (self.s3, format!("read {}", self.object), self.s3.credentials()?);
        let action = s3.bucket.get_object(Some(&credentials), &self.object);
        let range = format!("bytes={start}-{}", start + bytes - 1);
        let (reply, content) = s3.send(&what, &action, Some(("range", &range)), &[])?;
        // A server that ignores ranges has sent the whole object.
        let range =
            reply.headers.get("content-range").filter(|_| reply.status == StatusCode::PARTIAL_CONTENT);
        let size = range.and_then(|range| range.to_str().ok()?.rsplit_once('/')?.1.parse::<u64>().ok());
        self.next = Some(start + content.len() as u64).filter(|next| *next > start && Some(*next) < size);
        self.range = io::Cursor::new(content);
        Ok(())
    }
}

impl Read for Download<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if let Some(next) = self.next.filter(|_| self.range.position() == self.range.get_ref().len() as u64) {
            self.fetch(next, PART_BYTES as u64).map_err(io::Error::other)?;
        }
        self.range.read(buffer)
    }
}

impl Multipart<'_> {
    fn send_part(&mut self) -> Result<(), Error> {
        let (s3, what) = (self.s3, "upload a part");
        if self.etags.len() >= PARTS_MAX {
            return Err(s3.failed(what, "the backup is too large"));
        }
        let (number, id) = (self.etags.len() as u16 + 1, self.id.as_deref().unwrap_or_default());
        // A bucket with Object Lock requires a checksum. This is the only one that all services know.
        let (credentials, checksum) = (s3.credentials()?, BASE64_STANDARD.encode(Md5::digest(&self.part)));
        let mut action = s3.bucket.upload_part(Some(&credentials), &self.object, number, id);
        action.headers_mut().insert("content-md5", checksum.as_str());
        let (reply, _) = s3.send(what, &action, Some(("content-md5", &checksum)), &self.part)?;
        let etag = reply.headers.get("etag").and_then(|etag| etag.to_str().ok());
        self.etags.push(etag.ok_or_else(|| s3.failed(what, "the reply has no ETag"))?.to_owned());
        self.part.clear();
        Ok(())
    }
}

impl Write for Multipart<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.part.len() == PART_BYTES {
            self.send_part().map_err(io::Error::other)?;
        }
        let taken = bytes.len().min(PART_BYTES - self.part.len());
        self.part.extend_from_slice(&bytes[..taken]);
        Ok(taken)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Upload for Multipart<'_> {
    fn commit(mut self: Box<Self>) -> Result<(), Error> {
        self.send_part()?;
        let (s3, what, id) = (self.s3, "complete an upload", self.id.as_deref().unwrap_or_default());
        let etags = self.etags.iter().map(String::as_str);
        let credentials = s3.credentials()?;
        let action = s3.bucket.complete_multipart_upload(Some(&credentials), &self.object, id, etags);
        let reply = s3.text(what, &action, action.clone().body().as_bytes())?;
        // S3 can report a failure with status 200.
        CompleteMultipartUploadResponse::parse(&reply).map_err(|error| s3.failed(what, error))?;
        self.id = None;
        Ok(())
    }
}

impl Drop for Multipart<'_> {
    fn drop(&mut self) {
        if let Some(id) = &self.id
            && let Ok(credentials) = self.s3.credentials()
        {
            let action = self.s3.bucket.abort_multipart_upload(Some(&credentials), &self.object, id);
            // The caller reports the error that ended the upload.
            let _ = self.s3.send("abort an upload", &action, None, &[]);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_endpoint_gets_the_proxy_of_its_scheme_and_needs_cas_only_for_https() {
        let variable = |name: &str| (name == "http_proxy").then(|| "http://proxy.test:3128".to_owned());
        let has_proxy = |url, ca_bundle: Option<&str>| {
            create_agent(url, ca_bundle.map(Path::new), variable)
                .map(|agent| agent.config().proxy().is_some())
        };
        assert_eq!(has_proxy("http://s3.test/b/", Some("/missing")), Ok(true));
        assert_eq!(has_proxy("http://127.0.0.2/b/", None), Ok(false));
        assert!(
            has_proxy("https://s3.test/b/", Some("/missing")).unwrap_err().contains("CA bundle /missing")
        );
        assert!(has_proxy("https://s3.test/b/", None).unwrap_err().contains("set ca_bundle"));
    }
}
