{{/* Rules for watching resources and their owned objects. */}}
{{- define "forebay.rules.watch" -}}
- apiGroups: [forebay.dev]
  resources: [spills, outfeeds, compactions, stores, announcers, routers, conduitnodes, shovels, scheduledbackups]
  verbs: [get, list, watch]
- apiGroups: [forebay.dev]
  resources: [peerfeeds, storequeues, storeexchanges, storeusers, storepolicies, storeimports, forwarders, routerlinks]
  verbs: [list, watch]
- apiGroups: [""]
  resources: [pods, services]
  verbs: [list, watch]
- apiGroups: [apps]
  resources: [statefulsets]
  verbs: [list, watch]
- apiGroups: [batch]
  resources: [jobs]
  verbs: [list, watch]
- apiGroups: [sparkoperator.k8s.io]
  resources: [sparkapplications]
  verbs: [list, watch]
- apiGroups: [networking.k8s.io]
  resources: [networkpolicies]
  verbs: [list, watch]
- apiGroups: [policy]
  resources: [poddisruptionbudgets]
  verbs: [list, watch]
{{- end -}}

{{/* Rules for writing statuses and Events, also in namespaces that are not managed. */}}
{{- define "forebay.rules.status" -}}
- apiGroups: [forebay.dev]
  resources:
    - spills/status
    - outfeeds/status
    - peerfeeds/status
    - compactions/status
    - scheduledbackups/status
    - stores/status
    - storequeues/status
    - storeexchanges/status
    - storeusers/status
    - storepolicies/status
    - storeimports/status
    - announcers/status
    - forwarders/status
    - routers/status
    - routerlinks/status
    - conduitnodes/status
    - shovels/status
  verbs: [patch]
- apiGroups: [""]
  resources: [events]
  verbs: [create]
{{- end -}}

{{/* Rules for managing owned objects. Server-side apply needs both create and patch. */}}
{{- define "forebay.rules.run" -}}
# Only Events say why a quota or an admission policy refused a pod.
- apiGroups: [""]
  resources: [events]
  verbs: [list]
# To replace the pods of a Store with mirrors in a safe order.
- apiGroups: [""]
  resources: [pods]
  verbs: [delete]
- apiGroups: [""]
  resources: [secrets]
  {{- if ne (toString .Values.watchSecrets) "false" }}
  # It lists and watches only their metadata, which RBAC cannot express.
  verbs: [get, list, watch, create, patch, delete]
  {{- else }}
  verbs: [get, create, patch, delete]
  {{- end }}
- apiGroups: [""]
  resources: [services]
  verbs: [get, create, patch, delete]
- apiGroups: [""]
  resources: [serviceaccounts]
  verbs: [get, create, patch]
- apiGroups: [""]
  resources: [persistentvolumeclaims]
  verbs: [get, patch]
- apiGroups: [apps]
  resources: [statefulsets]
  verbs: [get, create, patch, delete]
- apiGroups: [batch]
  resources: [jobs]
  verbs: [get, create, delete]
- apiGroups: [sparkoperator.k8s.io]
  resources: [sparkapplications]
  verbs: [get, create, delete]
- apiGroups: [networking.k8s.io]
  resources: [networkpolicies]
  verbs: [get, create, patch]
- apiGroups: [policy]
  resources: [poddisruptionbudgets]
  verbs: [get, create, patch]
- apiGroups: [monitoring.coreos.com]
  resources: [servicemonitors]
  verbs: [get, create, patch, delete]
- apiGroups: [rbac.authorization.k8s.io]
  resources: [roles, rolebindings]
  verbs: [get, create, patch]
# The operator grants this to the pods of a Store with mirrors, and RBAC allows granting only what one holds.
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  verbs: [get, create, update]
{{- end -}}

{{/* Rules of Spark drivers. */}}
{{- define "forebay.rules.spark" -}}
- apiGroups: [""]
  resources: [pods]
  verbs: [get, list, watch, create, delete, deletecollection]
{{- end -}}

{{/* The rule that lets the operator grant those without holding them. */}}
{{- define "forebay.rules.bind" -}}
- apiGroups: [rbac.authorization.k8s.io]
  resources: [clusterroles]
  resourceNames: [{{ include "forebay.sparkRole" . | quote }}]
  verbs: [bind]
{{- end -}}

{{/* Rules for the operator's own namespace: the CA Secrets and the leader Lease. */}}
{{- define "forebay.rules.own" -}}
- apiGroups: [""]
  resources: [secrets]
  verbs: [create]
- apiGroups: [""]
  resources: [secrets]
  resourceNames:
    {{- range (include "forebay.namespaces" . | fromJson).names }}
    - forebay-ca-{{ . }}
    {{- end }}
  verbs: [get, patch]
{{- if .Values.leaderElection.enabled }}
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  verbs: [create]
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  resourceNames: [forebay-operator]
  verbs: [get, update]
{{- end }}
{{- end -}}

{{/* A Role or ClusterRole and its binding to the operator: arguments `chart` (the whole context), `name`, `rules`, and
for a Role `namespace`. */}}
{{- define "forebay.role" -}}
{{- $scope := ternary "" "Cluster" (hasKey . "namespace") -}}
{{- $metadata := dict "name" .name "labels" (include "forebay.labels" .chart | fromYaml) -}}
{{- with .namespace }}{{ $_ := set $metadata "namespace" . }}{{ end -}}
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $scope }}Role
metadata:
  {{- toYaml $metadata | nindent 2 }}
rules:
  {{- .rules | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $scope }}RoleBinding
metadata:
  {{- toYaml $metadata | nindent 2 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: {{ $scope }}Role
  name: {{ .name }}
subjects:
  - kind: ServiceAccount
    name: {{ include "forebay.fullname" .chart }}
    namespace: {{ .chart.Release.Namespace }}
{{- end -}}
