# Health checks for Forebay's resources, as a patch for Argo CD's ConfigMap:
#   kubectl patch configmap argocd-cm --namespace argocd --type merge --patch-file examples/argocd/health.yaml
data:
  resource.customizations.health.forebay.dev_Store: &check |
    local status = obj.status or {}
    local active, ready = {}, nil
    for _, condition in ipairs(status.conditions or {}) do
      if condition.status == "True" then active[condition.type] = condition end
      if condition.type == "Ready" then ready = condition end
    end

    local function report(health, condition)
      return { status = health, message = condition.reason .. ": " .. (condition.message or "") }
    end

    if active.Paused then return report("Suspended", active.Paused) end
    if ready == nil or status.observedGeneration ~= obj.metadata.generation then
      return { status = "Progressing", message = "Waiting for the operator" }
    end
    if active.Stalled then return report("Degraded", active.Stalled) end
    if active.Reconciling then return report("Progressing", active.Reconciling) end
    if ready.status == "False" then return report("Progressing", ready) end
    -- An impaired resource still serves, so it must not fail a sync.
    return report("Healthy", active.Degraded or ready)
  resource.customizations.health.forebay.dev_Announcer: *check
  resource.customizations.health.forebay.dev_Compaction: *check
  resource.customizations.health.forebay.dev_ConduitNode: *check
  resource.customizations.health.forebay.dev_Forwarder: *check
  resource.customizations.health.forebay.dev_Outfeed: *check
  resource.customizations.health.forebay.dev_Peerfeed: *check
  resource.customizations.health.forebay.dev_RouterLink: *check
  resource.customizations.health.forebay.dev_Router: *check
  resource.customizations.health.forebay.dev_ScheduledBackup: *check
  resource.customizations.health.forebay.dev_Shovel: *check
  resource.customizations.health.forebay.dev_Spill: *check
  resource.customizations.health.forebay.dev_StoreExchange: *check
  resource.customizations.health.forebay.dev_StorePolicy: *check
  resource.customizations.health.forebay.dev_StoreImport: *check
  resource.customizations.health.forebay.dev_StoreQueue: *check
  resource.customizations.health.forebay.dev_StoreUser: *check
