//! The S3 target against a loopback server with the faults and demands of real services.
#![allow(clippy::unwrap_used, reason = "helpers of tests")]

use std::collections::{BTreeMap, BTreeSet};
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};

use base64::prelude::{BASE64_STANDARD, Engine};
use md5::{Digest, Md5};
use mon_backup::{Name, Target};

const FILE: &str = "20260101T120001.000Z_f_mon.a.backup";
const GOOGLE: &str = "http://doc.s3.amazonaws.com/2006-03-01";

/// A bucket with Object Lock that lists like Google Cloud Storage, and its STS endpoint. Each request fails once.
#[derive(Default)]
struct Server {
    seen: BTreeSet<String>,
    object: Vec<u8>,
}

impl Server {
    fn serve(&mut self, stream: &TcpStream) {
        let mut reader = BufReader::new(stream);
        let head: Vec<String> =
            reader.by_ref().lines().map(Result::unwrap).take_while(|line| !line.is_empty()).collect();
        let headers: BTreeMap<_, _> = head.iter().filter_map(|line| line.split_once(": ")).collect();
        let mut body = vec![0; headers.get("content-length").map_or(0, |length| length.parse().unwrap())];
        reader.read_exact(&mut body).unwrap();
        let words = head[0].split(['?', '&', ' ']).filter(|word| !word.starts_with("X-Amz-"));
        let is_new = self.seen.insert(format!("{:?} {:?}", words.collect::<Vec<_>>(), headers.get("range")));
        let (status, extra, reply) = match is_new && !headers.contains_key("range") {
            true => (503, String::new(), b"<Error><Code>SlowDown</Code></Error>".to_vec()),
            false => self.answer(&head[0], &headers, body),
        };
        let length = reply.len();
        let head = format!(
            "HTTP/1.1 {status} -\r\n{extra}etag: \"e\"\r\nconnection: close\r\ncontent-length: {length}\r\n\r\n"
        );
        // The first download of each range breaks off.
        let sent = if is_new && status == 206 { length / 2 } else { length };
        (&*stream).write_all(&[head.as_bytes(), &reply[..sent]].concat()).unwrap();
    }

    fn answer(
        &mut self,
        line: &str,
        headers: &BTreeMap<&str, &str>,
        body: Vec<u8>,
    ) -> (u16, String, Vec<u8>) {
        let xml = |tag: &str, text: &str| {
            (200, String::new(), format!("<{tag} xmlns=\"{GOOGLE}\">{text}</{tag}>").into())
        };
        let denied =
            (403, String::new(), b"<Error><Code>AccessDenied</Code><Token>hidden</Token></Error>".to_vec());
        if line.starts_with("POST /sts") {
            let keys = "<AccessKeyId>id</AccessKeyId><SecretAccessKey>key</SecretAccessKey><SessionToken>t</SessionToken>";
            return if body.ends_with(b"WebIdentityToken=jwt") { xml("Credentials", keys) } else { denied };
        }
        if !line.contains("X-Amz-Credential=id") || !line.contains("X-Amz-Security-Token=t") {
            denied
        } else if line.starts_with("PUT") {
            assert_eq!(headers["content-md5"], BASE64_STANDARD.encode(Md5::digest(&body)));
            self.object.extend(body);
            (200, String::new(), Vec::new())
        } else if line.contains("uploads") {
            xml("InitiateMultipartUploadResult", "<UploadId>1</UploadId>")
        } else if line.starts_with("POST") {
            xml("CompleteMultipartUploadResult", "<ETag>e</ETag>")
        } else if let Some(range) = headers.get("range") {
            let (first, last) = range.strip_prefix("bytes=").unwrap().split_once('-').unwrap();
            let (first, size) = (first.parse::<usize>().unwrap(), self.object.len());
            let last = last.parse::<usize>().unwrap().min(size - 1);
            (
                206,
                format!("content-range: bytes {first}-{last}/{size}\r\n"),
                self.object[first..=last].to_vec(),
            )
        } else {
            let row = format!("<Key>mon/{FILE}</Key><Size>{}</Size>", self.object.len());
            xml("ListBucketResult", &format!("<IsTruncated>false</IsTruncated><Contents>{row}</Contents>"))
        }
    }
}

#[test]
fn a_backup_is_written_listed_and_read_with_a_web_identity_although_each_request_fails_once() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let mut server = Server::default();
    std::thread::spawn(move || listener.incoming().for_each(|stream| server.serve(&stream.unwrap())));
    let folder = tempfile::tempdir().unwrap();
    let (config, token) = (folder.path().join("config"), folder.path().join("token"));
    let text = format!(
        "endpoint_url = {url}\nsts_endpoint_url = {url}/sts\nrole_arn = r\nweb_identity_token_file = {}",
        token.display()
    );
    std::fs::write(&config, text).unwrap();
    let target = Target::new("s3://bucket/mon", Some(&config)).unwrap();

    std::fs::write(&token, "expired").unwrap();
    let error = target.list().unwrap_err().to_string();
    assert!(error.contains("403 Forbidden AccessDenied") && !error.contains("hidden"), "{error}");

    std::fs::write(&token, "jwt\n").unwrap();
    let content: Vec<u8> = (0..200_000_u32).map(|n| (n % 251) as u8).collect();
    let mut upload = target.create(&Name::parse(FILE).unwrap(), 0).unwrap();
    upload.write_all(&content).unwrap();
    upload.commit().unwrap();
    assert_eq!(target.list().unwrap()[0].bytes, 200_000);
    let mut read = Vec::new();
    target.open(FILE).unwrap().read_to_end(&mut read).unwrap();
    assert!(read == content);
}
