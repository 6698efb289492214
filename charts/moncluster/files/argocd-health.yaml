# Health checks for Argo CD, as a patch of its ConfigMap:
#   kubectl -n argocd patch configmap argocd-cm --patch-file argocd-health.yaml
data:
  resource.customizations.health.moncluster.io_MonCluster: &conditions |
    local status = obj.status or {}
    local found = {}
    for _, condition in ipairs(status.conditions or {}) do
      found[condition.type] = condition
    end
    local ready = found.Ready
    if ready == nil or status.observedGeneration ~= obj.metadata.generation then
      return {status = "Progressing", message = "waiting for the operator"}
    end
    local failures = {
      CircularStorage = true, Full = true, ImageRefused = true, KeyLost = true, OsdLost = true,
      PoolFull = true, QuorumLost = true, VolumeRefused = true,
    }
    local health = "Progressing"
    if found.Stalled ~= nil or failures[ready.reason] then
      health = "Degraded"
    elseif obj.spec.paused or ready.reason == "Hibernated" then
      health = "Suspended"
    elseif ready.status == "True" then
      health = "Healthy"
    end
    return {status = health, message = ready.reason .. ": " .. ready.message}
  resource.customizations.health.moncluster.io_CephStorage: *conditions
  resource.customizations.health.moncluster.io_MonRecovery: |
    local status = obj.status or {}
    local final = {Succeeded = "Healthy", Failed = "Degraded"}
    return {status = final[status.phase or ""] or "Progressing", message = status.message or ""}
