{{/* Makes `kubectl apply` show the warnings of `forebay validate`. Like the user roles, it serves the whole cluster. */}}
{{- if ternary .Values.applyWarnings (include "forebay.hasUserRoles" .) (kindIs "bool" .Values.applyWarnings) }}
{{- $name := include "forebay.globalName" . | replace ":" "." }}
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $name }}
  labels:
    {{- include "forebay.labels" . | nindent 4 }}
spec:
  {{- .Files.Get "files/admission-policy.yaml" | fromYaml | toYaml | nindent 2 }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ $name }}
  labels:
    {{- include "forebay.labels" . | nindent 4 }}
spec:
  policyName: {{ $name }}
  validationActions: [Warn]
{{- end }}
