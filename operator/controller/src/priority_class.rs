//! The default PriorityClass of Ceph's pods. Kubernetes rejects a pod that names a missing class, so it is looked up.

use k8s_openapi::api::scheduling::v1::PriorityClass;
use kube::api::Api;
use tokio::time::{Duration, Instant};

use crate::error::{Error, api_error, is_status};
use crate::worker::Worker;

const CACHE_TTL: Duration = Duration::from_secs(30);

impl Worker {
    /// Returns the default PriorityClass, if it exists.
    pub(crate) async fn default_priority_class(&mut self) -> Result<Option<String>, Error> {
        let Some(name) = self.context.defaults.priority_class.clone() else { return Ok(None) };
        let known = self.state.has_priority_class;
        if let Some((_, exists)) = known.filter(|(at, _)| at.elapsed() < CACHE_TTL) {
            return Ok(exists.then_some(name));
        }
        let exists = match Api::<PriorityClass>::all(self.context.client.clone()).get(&name).await {
            Ok(_) => true,
            // An administrator's own role from before this lookup must not stop healing.
            Err(error) if is_status(&error, 404) || is_status(&error, 403) => {
                if known.is_none_or(|(_, existed)| existed) {
                    tracing::warn!(class = name, %error, "new pods get no default PriorityClass");
                }
                false
            }
            Err(error) => return Err(api_error(format!("cannot read PriorityClass {name}"))(error)),
        };
        self.state.has_priority_class = Some((Instant::now(), exists));
        Ok(exists.then_some(name))
    }
}
