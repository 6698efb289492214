//! Reads a MonCluster and its objects from the API server.

use std::collections::BTreeMap;

use anyhow::{Context, Result, bail};
use http::{Request, StatusCode};
use k8s_openapi::api::core::v1::Pod;
use k8s_openapi::api::policy::v1::PodDisruptionBudget;
use kube::api::{ListParams, LogParams};
use kube::config::{KubeConfigOptions, Kubeconfig};
use kube::{Api, Client, Config, ResourceExt};
use moncluster_api::storage::CephStorage;
use moncluster_api::{Moment, MonCluster, MonRecovery, ObjectNames, label};

use crate::args::Arguments;
use crate::doctor::Probe;
use crate::screen::{PodLine, Screen, Storage, StorageError};
use crate::timeout::MONITOR_TIMEOUT;

/// Number of a monitor's last log lines that are searched for the reason of a failure.
const LOG_LINES: i64 = 2000;

/// API client for one MonCluster.
pub(crate) struct ClusterClient {
    pub(crate) client: Client,
    pub(crate) namespace: String,
    pub(crate) name: String,
}

/// Creates a client for the API server, and returns it with the namespace to use. No request is sent yet.
pub(crate) async fn connect(arguments: &Arguments) -> Result<(Client, String)> {
    let options = KubeConfigOptions { context: arguments.context.clone(), ..KubeConfigOptions::default() };
    let config = match (&arguments.context, Kubeconfig::read()) {
        (_, Ok(kubeconfig)) => Config::from_custom_kubeconfig(kubeconfig, &options).await?,
        (None, Err(_)) => Config::infer().await?,
        (Some(_), Err(error)) => return Err(error).context("the kubeconfig cannot be read"),
    };
    let namespace = arguments.namespace.clone().unwrap_or_else(|| config.default_namespace.clone());
    Ok((Client::try_from(config).context("cannot create a client for the API server")?, namespace))
}

impl ClusterClient {
    pub(crate) async fn new(client: Client, namespace: String, name: Option<String>) -> Result<Self> {
        let name = match name {
            Some(name) => name,
            None => find_only_cluster(&client, &namespace).await?,
        };
        Ok(Self { client, namespace, name })
    }

    pub(crate) fn clusters(&self) -> Api<MonCluster> {
        Api::namespaced(self.client.clone(), &self.namespace)
    }

    pub(crate) fn recoveries(&self) -> Api<MonRecovery> {
        Api::namespaced(self.client.clone(), &self.namespace)
    }

    pub(crate) fn storages(&self) -> Api<CephStorage> {
        Api::namespaced(self.client.clone(), &self.namespace)
    }

    pub(crate) fn pods(&self) -> Api<Pod> {
        Api::namespaced(self.client.clone(), &self.namespace)
    }

    /// Returns the cluster's CephStorage; of several, the oldest. Without the CRD there is none.
    pub(crate) async fn storage(&self) -> kube::Result<Option<CephStorage>> {
        let all = match self.storages().list(&ListParams::default()).await {
            Err(kube::Error::Api(status)) if status.code == StatusCode::NOT_FOUND => return Ok(None),
            list => list?.items,
        };
        let own = all.into_iter().filter(|storage| storage.spec.cluster == self.name);
        Ok(own.min_by_key(|storage| (storage.creation_timestamp(), storage.name_any())))
    }

    pub(crate) async fn cluster(&self) -> Result<MonCluster> {
        let found = self.clusters().get_opt(&self.name).await?;
        found.with_context(|| format!("there is no MonCluster {}/{}", self.namespace, self.name))
    }

    /// Reads an object in the cluster's namespace.
    pub(crate) async fn object<K>(&self, name: &str) -> Result<Option<K>>
    where
        K: kube::Resource<DynamicType = (), Scope = k8s_openapi::NamespaceResourceScope>
            + Clone
            + std::fmt::Debug
            + serde::de::DeserializeOwned,
    {
        let api: Api<K> = Api::namespaced(self.client.clone(), &self.namespace);
        api.get_opt(name).await.with_context(|| format!("{} {name} cannot be read", K::kind(&())))
    }

    /// Reads the data for the status screen. Pods, the PDB and the CephStorage are omitted if they cannot be read.
    pub(crate) async fn screen(&self) -> Result<Screen> {
        let cluster = self.cluster().await?;
        // Pods of the CephStorage also have the cluster's label.
        let selector =
            ListParams::default().labels(&format!("{}={},{}", label::CLUSTER, self.name, label::MEMBER));
        let pods = self.pods().list(&selector).await.map(|list| list.items).unwrap_or_default();
        let budgets: Api<PodDisruptionBudget> = Api::namespaced(self.client.clone(), &self.namespace);
        let names = ObjectNames { cluster: &self.name };
        let budget = budgets.get_opt(&names.budget()).await.ok().flatten();
        let storage = self.storage().await;
        Ok(Screen {
            now: Moment::from(jiff::Timestamp::now()),
            namespace: self.namespace.clone(),
            name: self.name.clone(),
            // At most four.
            replicas: cluster.spec.replicas + cluster.spec.external_members.len() as u32,
            paused: cluster.spec.paused,
            status: cluster.status.unwrap_or_default(),
            disruptions_allowed: budget
                .and_then(|budget| budget.status)
                .map(|status| u32::try_from(status.disruptions_allowed).unwrap_or(0)),
            pods: pods.iter().filter_map(PodLine::of).collect(),
            storage_error: storage.as_ref().err().map(StorageError::of),
            storage: storage.ok().flatten().map(Storage::of),
        })
    }

    /// Reaches each monitor in two ways, neither of which needs a quorum or the operator. A NetworkPolicy may close
    /// the API server's proxy, but not the way to the log.
    pub(crate) async fn probe(&self, screen: &Screen) -> BTreeMap<String, Probe> {
        let ask = async |pod: &PodLine| {
            let port = pod.admin_port.ok_or("its pod has no HTTP port")?;
            let path = format!(
                "/api/v1/namespaces/{}/pods/https:{}:{port}/proxy/readyz?verbose",
                self.namespace, pod.name
            );
            let request = Request::get(path).body(Vec::new()).map_err(|error| error.to_string())?;
            match tokio::time::timeout(MONITOR_TIMEOUT, self.client.request_text(request)).await {
                Ok(Ok(_)) => Ok(()),
                Ok(Err(kube::Error::Api(status))) => {
                    Err(status.message.lines().collect::<Vec<_>>().join("; "))
                }
                Ok(Err(error)) => Err(error.to_string()),
                Err(_) => Err(format!("no response within {} s", MONITOR_TIMEOUT.as_secs())),
            }
        };
        let read_log = async |pod: &PodLine| {
            let params = LogParams {
                container: Some("mon".into()),
                tail_lines: Some(LOG_LINES),
                ..LogParams::default()
            };
            tokio::time::timeout(MONITOR_TIMEOUT, self.pods().logs(&pod.name, &params)).await.ok()?.ok()
        };
        let probe = async |pod: &PodLine| {
            let (readiness, log) = futures::join!(ask(pod), read_log(pod));
            (pod.member.clone(), Probe { readiness, log })
        };
        futures::future::join_all(screen.pods.iter().map(probe)).await.into_iter().collect()
    }
}

async fn find_only_cluster(client: &Client, namespace: &str) -> Result<String> {
    let clusters: Api<MonCluster> = Api::namespaced(client.clone(), namespace);
    let list = clusters.list(&ListParams::default()).await.context("MonClusters cannot be listed")?;
    let names: Vec<_> = list.items.into_iter().filter_map(|cluster| cluster.metadata.name).collect();
    match &names[..] {
        [name] => Ok(name.clone()),
        [] => bail!("there is no MonCluster in namespace {namespace}: select another namespace with -n"),
        several => bail!("there are several MonClusters, choose one with -c: {}", several.join(", ")),
    }
}
