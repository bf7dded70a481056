{{- $egress := .Values.networkPolicy.egress | default dict }}
{{- if $egress.enabled }}
{{- range $namespace := (include "forebay.liveNamespaces" . | fromJson).names }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "forebay.fullname" $ }}-egress
  namespace: {{ $namespace }}
  labels:
    {{- include "forebay.labels" $ | nindent 4 }}
spec:
  policyTypes: [Egress]
  podSelector:
    matchLabels:
      {{- include "forebay.managedLabels" $ | nindent 6 }}
  egress:
    {{- include "forebay.egress.dns" $ | nindent 4 }}
    {{- include "forebay.egress.managedPods" $ | nindent 4 }}
    {{- with $egress.extraRules }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "forebay.fullname" $ }}-api
  namespace: {{ $namespace }}
  labels:
    {{- include "forebay.labels" $ | nindent 4 }}
spec:
  policyTypes: [Egress]
  podSelector:
    matchLabels:
      {{- include "forebay.managedLabels" $ | nindent 6 }}
    # A mirrored Store holds a Lease, and a Spark driver creates its executors.
    matchExpressions:
      - {key: app.kubernetes.io/name, operator: In, values: [store, compaction]}
      - {key: app.kubernetes.io/component, operator: NotIn, values: [executor]}
  egress:
    {{- include "forebay.egress.apiServer" $ | nindent 4 }}
{{- end }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "forebay.fullname" $ }}-test
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "forebay.labels" $ | nindent 4 }}
spec:
  policyTypes: [Egress]
  podSelector:
    matchLabels:
      app.kubernetes.io/name: forebay-test
      app.kubernetes.io/instance: {{ .Release.Name }}
  egress:
    {{- include "forebay.egress.dns" . | nindent 4 }}
    {{- include "forebay.egress.apiServer" . | nindent 4 }}
    - to:
        - podSelector:
            matchLabels:
              {{- include "forebay.selector" . | nindent 14 }}
{{- end }}
