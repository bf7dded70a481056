{{- $rights := list (include "forebay.rights.run" .) }}
{{- $everywhere := list (include "forebay.rights.watch" .) (include "forebay.rights.tell" .) }}
{{- if not .Values.clusterWide }}
{{- $rights = concat $everywhere $rights }}
{{- end }}
{{- $name := include "forebay.globalName" . }}
{{- range $namespace := (include "forebay.liveNamespaces" . | fromJson).names }}
---
{{ include "forebay.role" (dict "chart" $ "name" $name "namespace" $namespace "rules" (join "\n" $rights)) }}
{{- end }}
{{- if .Values.clusterWide }}
---
{{ include "forebay.role" (dict "chart" . "name" $name "rules" (join "\n" $everywhere)) }}
{{- end }}
---
{{- $own := dict "chart" . "name" (include "forebay.fullname" .) "namespace" .Release.Namespace }}
{{ include "forebay.role" (set $own "rules" (include "forebay.rights.own" .)) }}
