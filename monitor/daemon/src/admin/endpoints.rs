//! The admin socket and the HTTP endpoint.

use std::path::{Path, PathBuf};
use std::time::Duration;

use mon_core::event::LocalCheck;
use mon_options::{Options, opt};
use mon_types::health::Severity;
use tokio::task::JoinHandle;

use crate::admin::asok::{self, AdminSocket};
use crate::config::{HttpSettings, Settings};
use crate::http::address_file::AddressFile;
use crate::http::generated_token::{self, GeneratedToken};
use crate::http::{self, AppState, HttpConfig, Listening, TlsFiles};

/// Interval of the attempts to open the HTTP endpoint. Its files or its address may appear later.
const HTTP_RETRY: Duration = Duration::from_secs(2);
const SOCKET_MODE: u32 = 0o750;
const HTTP_CHECK: &str = "MON_HTTP_CLOSED";

/// Both endpoints. Dropping this closes them.
pub(crate) struct Endpoints {
    _socket: Option<AdminSocket>,
    _http: Option<Http>,
    /// The task that opens the HTTP endpoint later, and then owns it.
    retry: Option<JoinHandle<()>>,
}

struct Http {
    listening: Listening,
    _address_file: Option<AddressFile>,
    _token: Option<GeneratedToken>,
}

/// Opens the endpoints that are configured. Only administrators need them, so the monitor runs without one that fails.
pub(crate) async fn open(settings: &Settings, state: AppState) -> Endpoints {
    let missing = folders(settings).into_iter().find(|folder| !folder.is_dir());
    if let Some(folder) = missing {
        tracing::warn!(
            "directory {0} does not exist: the admin socket is disabled, and `mon status` etc. need --url; create {0} for \
             this user, or set run_dir",
            folder.display()
        );
    }
    let in_a_folder = |path: &&PathBuf| missing.is_none() || folder_of(path).is_some_and(Path::is_dir);
    let mut socket = None;
    if let Some(path) = settings.process.admin_socket.as_ref().filter(in_a_folder) {
        match asok::serve(path, socket_mode(&settings.options), state.core.clone()).await {
            Ok(open) => socket = Some(open),
            Err(error) => tracing::warn!("{error}"),
        }
    }
    let address_file = settings.http.address_file.as_ref().filter(in_a_folder).cloned();
    let http = HttpSettings { address_file, ..settings.http.clone() };
    match open_http(&http, &settings.data, &state).await {
        Ok(open) => Endpoints { _socket: socket, _http: open, retry: None },
        Err(why) => Endpoints {
            _socket: socket,
            _http: None,
            retry: Some(tokio::spawn(retry_http(http, settings.data.clone(), state, why))),
        },
    }
}

/// Returns `admin_socket_mode`. As with ceph-mon, an invalid value is only logged.
fn socket_mode(options: &Options) -> u32 {
    let parse = |text: &str| {
        u32::from_str_radix(text, 8)
            .ok()
            .filter(|mode| *mode <= 0o777)
            .ok_or("use an octal mode such as 0770")
    };
    let mode = options
        .parse_optional(opt::ADMIN_SOCKET_MODE, parse)
        .inspect_err(|invalid| tracing::warn!("{invalid}"));
    mode.ok().flatten().unwrap_or(SOCKET_MODE)
}

async fn open_http(settings: &HttpSettings, data: &Path, state: &AppState) -> Result<Option<Http>, String> {
    if let Some(bad) = &settings.invalid {
        return Err(format!("{bad}; correct it and restart the monitor"));
    }
    let Some(listen) = settings.listen else { return Ok(None) };
    let generates_token = settings.token_file.is_none()
        && settings.generates_token.unwrap_or_else(|| generated_token::is_required(data));
    let token = generates_token.then(|| GeneratedToken::create(data)).transpose();
    let mut token =
        token.map_err(|error| format!("cannot write a token file in {}: {error}", data.display()))?;
    let config = HttpConfig {
        listen,
        tls: settings.tls.clone().map(|(certificate, key)| TlsFiles { certificate, key }),
        token_file: token.as_ref().map(|token| &token.file).or(settings.token_file.as_ref()).cloned(),
        local_status: generates_token,
        read_token_file: settings.read_token_file.clone(),
        connections_max: crate::net::reserved_share(settings.connections_max).max(4),
        timeout: settings.timeout,
    };
    let listening = http::serve(&config, state.clone()).await.map_err(|error| error.to_string())?;
    if config.connections_max < settings.connections_max {
        tracing::warn!("the open file limit reduces mon_http_connections_max to {}", config.connections_max);
    }
    tracing::info!(address = %listening.address, "serving http");
    let address_file = settings.address_file.as_ref().and_then(|path| {
        // The file only helps to find the endpoint, which works without it.
        let warn = |error: &std::io::Error| {
            tracing::warn!(
                "cannot write {}: {error}; `mon status` etc. need --url. Make the directory writable, or set \
                 mon_http_address_file",
                path.display()
            );
        };
        if let Some(token) = &mut token
            && let Err(error) = token.publish(path, listening.address, config.tls.is_some())
        {
            tracing::warn!(
                "cannot publish the path of {}: {error}; `mon backup` etc. need --token-file",
                token.file.display()
            );
        }
        AddressFile::write(path, listening.address, config.tls.is_some()).inspect_err(warn).ok()
    });
    Ok(Some(Http { listening, _address_file: address_file, _token: token }))
}

/// Keeps a health check raised until the HTTP endpoint opens.
async fn retry_http(settings: HttpSettings, data: PathBuf, state: AppState, why: String) {
    let (mut opened, mut reported) = (Err(why), String::new());
    while let Err(why) = opened {
        if why != reported {
            tracing::error!("the http endpoint stays closed: {why}");
            let summary = "mon%plurals% %names% cannot open the HTTP endpoint";
            let check = LocalCheck { severity: Severity::Warning, summary, detail: why.clone() };
            state.core.set_local_check(HTTP_CHECK, Some(check));
            reported = why;
        }
        tokio::time::sleep(HTTP_RETRY).await;
        opened = open_http(&settings, &data, &state).await;
    }
    state.core.set_local_check(HTTP_CHECK, None);
    std::future::pending::<()>().await;
    drop(opened);
}

/// Returns the directories of the admin socket and the address file, which are usually the same.
pub(crate) fn folders(settings: &Settings) -> Vec<&Path> {
    let mut folders: Vec<&Path> = [&settings.process.admin_socket, &settings.http.address_file]
        .into_iter()
        .flatten()
        .filter_map(|path| folder_of(path))
        .collect();
    folders.dedup();
    folders
}

fn folder_of(path: &Path) -> Option<&Path> {
    path.parent().filter(|folder| !folder.as_os_str().is_empty())
}

impl Drop for Endpoints {
    fn drop(&mut self) {
        self.retry.iter().for_each(JoinHandle::abort);
    }
}

impl Drop for Http {
    fn drop(&mut self) {
        self.listening.stop();
    }
}

#[cfg(test)]
mod tests {
    use mon_options::{MonName, Source};

    use super::*;

    #[test]
    fn only_the_owner_may_write_to_the_admin_socket_unless_its_mode_is_set() {
        for (text, mode) in [("", 0o750), ("0775", 0o775), ("660", 0o660), ("1777", 0o750), ("rw", 0o750)] {
            let mut options = Options::new(MonName { id: "a".into(), cluster: "ceph".into() });
            assert!(options.set("admin_socket_mode", text, Source::CommandLine));
            assert_eq!(socket_mode(&options), mode, "{text}");
        }
    }
}
