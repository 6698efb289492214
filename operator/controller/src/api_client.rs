//! The client for the API server. kube's own has no deadlines, repeats rejected requests for minutes, and reuses
//! connections whose server has lost power.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use futures::stream;
use http::{Request, Response};
use http_body_util::{BodyExt, StreamBody};
use kube::Client;
use kube::client::Body;
use tokio::time::{Duration, Instant, timeout_at};
use tower::BoxError;

/// Time from a request to the end of its response. An admission webhook may take 10 s by default.
const DEADLINE: Duration = Duration::from_secs(24);
/// The API server ends each watch after this many seconds, so one that misses the [`DEADLINE`] is dead.
pub(crate) const WATCH_TIMEOUT_S: u32 = 20;

#[derive(Debug, thiserror::Error)]
#[error("the API server did not answer within {DEADLINE:?}")]
struct TimedOut;

/// Returns a client for the cluster of a kubeconfig or a pod.
///
/// # Errors
/// The configuration is unusable.
pub fn connect(mut config: kube::Config) -> kube::Result<Client> {
    // The next reconcile decides whether a request is still right.
    config.default_retry = false;
    with_deadlines(move || Client::try_from(config.clone()))
}

/// Returns a client whose requests have a deadline. `open` returns a client that has no connections yet.
///
/// # Errors
/// `open` fails.
pub fn with_deadlines(
    open: impl Fn() -> kube::Result<Client> + Send + Sync + 'static,
) -> kube::Result<Client> {
    let first = open()?;
    let namespace = first.default_namespace().to_owned();
    let pool = Arc::new(Pool { open: Box::new(open), client: Mutex::new(Some(first)) });
    let service = tower::service_fn(move |request: Request<Body>| {
        let pool = pool.clone();
        async move {
            let deadline = Instant::now() + DEADLINE;
            let (head, body) = pool.send(request, deadline).await?.into_parts();
            let frames = stream::try_unfold((body, pool), move |(mut body, pool)| async move {
                let Ok(frame) = timeout_at(deadline, body.frame()).await else {
                    pool.discard();
                    return Err(BoxError::from(TimedOut));
                };
                Ok(frame.transpose()?.map(|frame| (frame, (body, pool))))
            });
            Ok::<_, BoxError>(Response::from_parts(head, StreamBody::new(frames)))
        }
    });
    Ok(Client::new(service, namespace))
}

/// The connections for the next requests. When one stays silent, the idle ones are probably dead too, and each would
/// cost another deadline. So all are discarded.
struct Pool {
    open: Box<dyn Fn() -> kube::Result<Client> + Send + Sync>,
    client: Mutex<Option<Client>>,
}

impl Pool {
    async fn send(&self, request: Request<Body>, deadline: Instant) -> Result<Response<Body>, BoxError> {
        let client = self.client()?;
        let mut unanswered = Unanswered(Some(self));
        let response = timeout_at(deadline, client.send(request)).await.map_err(|_| TimedOut)?;
        unanswered.0.take();
        Ok(response?)
    }

    fn client(&self) -> kube::Result<Client> {
        let mut known = self.lock();
        let client = known.take().map_or_else(&self.open, Ok)?;
        Ok(known.insert(client).clone())
    }

    fn discard(&self) {
        *self.lock() = None;
    }

    fn lock(&self) -> MutexGuard<'_, Option<Client>> {
        self.client.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Discards the pool when a request is given up, also by a caller with a shorter deadline, such as the Lease's.
struct Unanswered<'a>(Option<&'a Pool>);

impl Drop for Unanswered<'_> {
    fn drop(&mut self) {
        if let Some(pool) = self.0 {
            pool.discard();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU32, Ordering};

    use k8s_openapi::api::core::v1::Node;
    use kube::Api;
    use kube::api::ListParams;
    use moncluster_memapi::{Faults, World};

    use super::*;
    use crate::error::is_status;

    #[tokio::test(start_paused = true)]
    async fn one_request_pays_for_all_dead_connections() {
        let world = World::new();
        let proxy = world.proxy(0, Faults::default(), None);
        let faulty = proxy.clone();
        let nodes = Api::<Node>::all(with_deadlines(move || Ok(world.faulty_client(&faulty))).unwrap());
        proxy.cut_connections();
        let began = Instant::now();
        nodes.list(&ListParams::default()).await.unwrap_err();
        nodes.list(&ListParams::default()).await.unwrap();
        assert_eq!(began.elapsed(), DEADLINE);
    }

    #[tokio::test]
    async fn a_rejected_request_is_sent_once() {
        let count = Arc::new(AtomicU32::new(0));
        let counter = count.clone();
        let server = axum::Router::new().fallback(async move || {
            counter.fetch_add(1, Ordering::Relaxed);
            http::StatusCode::TOO_MANY_REQUESTS
        });
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        tokio::spawn(axum::serve(listener, server).into_future());
        let nodes = Api::<Node>::all(connect(kube::Config::new(url.parse().unwrap())).unwrap());
        assert!(is_status(&nodes.get("n1").await.unwrap_err(), 429));
        assert_eq!(count.load(Ordering::Relaxed), 1);
    }
}
