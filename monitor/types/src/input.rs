//! The content of files that administrators provide: its size limit, and the line that holds a secret.

use std::io::{self, ErrorKind, Read};

use zeroize::Zeroizing;

/// No configuration file, keyring or monmap comes close. The limit catches a wrong path, such as that of a device.
const BYTES_MAX: u64 = 64 << 20;

/// Reads an opened file to its end.
///
/// # Errors
/// An I/O error, or a file that is larger than 64 MiB.
pub fn read(file: impl Read) -> io::Result<Zeroizing<Vec<u8>>> {
    // A buffer that grows leaves copies of a secret behind.
    let mut bytes = Zeroizing::new(Vec::with_capacity(64 << 10));
    match file.take(BYTES_MAX + 1).read_to_end(&mut bytes)? as u64 {
        ..=BYTES_MAX => Ok(bytes),
        _ => {
            Err(io::Error::new(ErrorKind::FileTooLarge, format!("it is larger than {} MiB", BYTES_MAX >> 20)))
        }
    }
}

/// Like [`read`], for UTF-8 text.
///
/// # Errors
/// As [`read`], or binary content.
pub fn read_text(file: impl Read) -> io::Result<Zeroizing<String>> {
    match str::from_utf8(&read(file)?) {
        Ok(text) => Ok(Zeroizing::new(text.into())),
        Err(_) => Err(io::Error::new(ErrorKind::InvalidData, "it is not a text file in UTF-8")),
    }
}

/// Returns the secret of a token or key file: its first line that is neither empty nor a comment.
///
/// # Errors
/// When there is no such line, or the file is in the PEM format, whose first line is the same everywhere.
pub fn secret_line(text: &str) -> Result<&str, &'static str> {
    fn without_bom(line: &str) -> &str {
        line.trim_start_matches('\u{feff}').trim_start()
    }
    let is_comment =
        |line: &str| line.is_empty() || ["#", ";;", "; ", "// "].iter().any(|mark| line.starts_with(mark));
    match text.lines().map(str::trim).find(|line| !is_comment(without_bom(line))) {
        Some(line) if without_bom(line).starts_with("----") => Err("it is a PEM file"),
        Some(line) => Ok(line),
        None => Err("it is empty, or has only comments"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_comment_or_pem_header_is_never_the_secret() {
        for text in [
            "secret",
            " secret \r\nsecond\n",
            "# Ansible managed\nsecret\n",
            "\u{feff}#managed\r\n\r\n  ; by hand\n// or not\nsecret\n# end\n",
        ] {
            assert_eq!(secret_line(text), Ok("secret"), "{text:?}");
        }
        assert_eq!(secret_line("//base64+="), Ok("//base64+="));
        for text in
            ["", "\n \n", "# only this\n", "-----BEGIN PRIVATE KEY-----\nabc\n", "# a\n---- BEGIN SSH2\nabc"]
        {
            assert!(secret_line(text).is_err(), "{text:?}");
        }
    }

    #[test]
    fn endless_and_binary_files_are_rejected() {
        assert_eq!(read(io::repeat(0)).unwrap_err().kind(), ErrorKind::FileTooLarge);
        assert_eq!(read_text(&b"\xff\xfe"[..]).unwrap_err().to_string(), "it is not a text file in UTF-8");
    }
}
