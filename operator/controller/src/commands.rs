//! Sends the planned commands to the monitors.

use moncluster_api::MemberName;
use serde_json::{Value, json};
use tokio::time::Instant;
use zeroize::Zeroizing;

use crate::build::BuildContext;
use crate::error::Error;
use crate::keyring;
use crate::monitors::{Request, Response};
use crate::observe::AdminKey;
use crate::worker::Worker;

impl Worker {
    pub(crate) async fn call_monitor(
        &mut self,
        scene: &BuildContext<'_>,
        via: &MemberName,
        request: &Request,
    ) -> Result<Response, Error> {
        let access = self.credentials().await?.ok_or_else(|| Error::Unknown("the monitors' token".into()))?;
        let endpoint = self
            .endpoint(scene.cluster, &access, via)
            .ok_or_else(|| Error::Unknown(format!("the address of mon.{via}")))?;
        let answer = self.context.monitors.send_request(&endpoint, request).await;
        let answer = answer.map_err(|error| Error::MonitorUnreachable(via.clone(), error))?;
        match answer.status {
            200..300 => Ok(answer),
            _ => Err(Error::MonitorRejected(via.clone(), answer.problem())),
        }
    }

    /// Reimports the entity's keyring with a new key, because only Ceph 20 has `auth rotate`.
    pub(crate) async fn rotate_admin_key(
        &mut self,
        scene: &BuildContext<'_>,
        via: &MemberName,
    ) -> Result<(), Error> {
        let get = Request::command(&json!({"prefix": "auth get", "entity": "client.admin"}), "");
        let answer = self.call_monitor(scene, via, &get).await?;
        let text = answer.body["output"].as_str().unwrap_or_default();
        let old = keyring::parse_admin_key(text);
        let old = old.ok_or_else(|| Error::Unknown("the key of client.admin".into()))?;
        let new = Zeroizing::new(
            text.replace(old.as_str(), &keyring::new_key_like(&old, self.context.clock.now())),
        );
        self.state.admin_key = AdminKey::default();
        self.call_monitor(scene, via, &Request::command(&json!({"prefix": "auth import"}), &new))
            .await
            .map(drop)
    }

    /// Runs a command that changes the blocklist or the record of fences.
    pub(crate) async fn change_fences(
        &mut self,
        context: &BuildContext<'_>,
        via: &MemberName,
        command: &Value,
    ) -> Result<(), Error> {
        self.state.fences.forget_record();
        let done = self.call_monitor(context, via, &Request::command(command, "")).await;
        self.state.fences.failed_at = done.is_err().then(Instant::now);
        done.map(drop)
    }
}
