{{/* Makes `kubectl apply` show the warnings of `forebay validate`, in the whole cluster. It is off by default, because a
chart cannot find out whether its user may create admission policies: a forbidden `lookup` fails the release too. */}}
{{- if .Values.applyWarnings }}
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
