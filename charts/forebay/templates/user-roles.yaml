{{/* Roles for people. None may write a status, which the operator trusts. */}}
{{- if include "forebay.hasUserRoles" . }}
{{- $all := list }}
{{- range $path, $_ := .Files.Glob "files/crds/*.yaml" }}
{{- $all = append $all (base $path | splitList "." | first) }}
{{- end }}
{{- $read := list "get" "list" "watch" }}
{{- $write := list "create" "update" "patch" }}
{{- $delete := list "delete" "deletecollection" }}
{{- /* A Forwarder's URL can contain a passkey, and `view` reads no credentials. */}}
{{- $view := list (list (without $all "forwarders") $read) }}
{{- /* A Spark operator evaluates a Compaction's sparkConf with its own privileges, which `edit` does not have. */}}
{{- $edit := list (list $all (concat $read $delete)) (list (without $all "compactions") $write) }}
{{- $compactions := list (list (list "compactions") (concat $read $write $delete)) }}
{{- $aggregated := dict "view" (list "view") "edit" (list "edit" "admin") "compactions" list }}
{{- range $name, $rules := dict "view" $view "edit" $edit "compactions" $compactions }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "forebay.globalName" $ }}:{{ $name }}
  labels:
    {{- include "forebay.labels" $ | nindent 4 }}
    {{- range get $aggregated $name }}
    rbac.authorization.k8s.io/aggregate-to-{{ . }}: "true"
    {{- end }}
rules:
  {{- range $rules }}
  - apiGroups: [forebay.dev]
    resources: {{ first . | toJson }}
    verbs: {{ last . | toJson }}
  {{- end }}
{{- end }}
{{- end }}
