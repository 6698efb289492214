//! The admin socket and the HTTP endpoint.

use std::path::{Path, PathBuf};

use crate::admin::asok::{self, AdminSocket, AsokError};
use crate::config::Settings;
use crate::http::address_file::AddressFile;
use crate::http::{self, AppState, HttpConfig, HttpError, Listening, TlsFiles};
use crate::startup::exit::{Exit, Failed};

/// Both endpoints. Dropping this closes them.
pub(crate) struct Endpoints {
    _socket: Option<AdminSocket>,
    http: Option<Listening>,
    _address_file: Option<AddressFile>,
}

/// Opens the endpoints that are configured.
pub(crate) async fn open(settings: &Settings, state: AppState) -> Result<Endpoints, Failed> {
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
        match asok::serve(path, state.core.clone()).await {
            Ok(open) => socket = Some(open),
            Err(error @ AsokError::InUse(_)) => return Err(Failed::new(Exit::AddressInUse, error)),
            // ceph-mon also runs without it: only administrators need it, the cluster does not.
            Err(error @ AsokError::Open { .. }) => tracing::warn!("{error}"),
        }
    }
    let (mut listening, mut address_file) = (None, None);
    if let Some(listen) = settings.http.listen {
        let tls = settings.http.tls.clone().map(|(certificate, key)| TlsFiles { certificate, key });
        let config = HttpConfig {
            listen,
            tls,
            token_file: settings.http.token_file.clone(),
            read_token_file: settings.http.read_token_file.clone(),
            connections_max: settings.http.connections_max,
            timeout: settings.http.timeout,
        };
        let open = http::serve(&config, state).await.map_err(http_failure)?;
        tracing::info!(address = %open.address, "serving http");
        if let Some(path) = settings.http.address_file.as_ref().filter(in_a_folder) {
            match AddressFile::write(path, open.address, config.tls.is_some()) {
                Ok(written) => address_file = Some(written),
                // The file only helps to find the endpoint, which works without it.
                Err(error) => tracing::warn!(
                    "cannot write {}: {error}; `mon status` etc. need --url. Make the directory writable, or set \
                     mon_http_address_file",
                    path.display()
                ),
            }
        }
        listening = Some(open);
    }
    Ok(Endpoints { _socket: socket, http: listening, _address_file: address_file })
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
        if let Some(http) = &self.http {
            http.stop();
        }
    }
}

fn http_failure(error: HttpError) -> Failed {
    let exit = match &error {
        HttpError::Bind { source, .. } => Exit::of_bind(source),
        HttpError::Unprotected(_) | HttpError::Tls { .. } | HttpError::Token { .. } => Exit::Configuration,
    };
    Failed::new(exit, error)
}
