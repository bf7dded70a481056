{{- if or .Values.networkPolicy.enabled (dig "egress" "enabled" false .Values.networkPolicy) }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "forebay.fullname" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "forebay.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- include "forebay.selector" . | nindent 6 }}
  {{- if .Values.networkPolicy.enabled }}
  policyTypes: [Ingress, Egress]
  ingress:
    - ports:
        - protocol: TCP
          port: health
      from:
      {{- if kindIs "slice" .Values.networkPolicy.metrics }}
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: forebay-test
              app.kubernetes.io/instance: {{ .Release.Name }}
        {{- with .Values.networkPolicy.metrics }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- else }}
        - podSelector: {}
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: monitoring
      {{- end }}
    {{- with .Values.networkPolicy.extraIngress }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  {{- else }}
  policyTypes: [Egress]
  {{- end }}
  egress:
    # DNS: some clusters refer to the API server by host name.
    {{- include "forebay.egress.dns" . | nindent 4 }}
    {{- include "forebay.egress.apiServer" . | nindent 4 }}
    {{- include "forebay.egress.managedPods" . | nindent 4 }}
    {{- with .Values.networkPolicy.extraOperatorEgress }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
{{- end }}
{{- with $rules := .Values.networkPolicy.extraIngress }}
{{- range $namespace := (include "forebay.liveNamespaces" $ | fromJson).names }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "forebay.fullname" $ }}-ingress
  namespace: {{ $namespace }}
  labels:
    {{- include "forebay.labels" $ | nindent 4 }}
spec:
  policyTypes: [Ingress]
  podSelector:
    matchLabels:
      {{- include "forebay.managedLabels" $ | nindent 6 }}
  ingress:
    {{- toYaml $rules | nindent 4 }}
{{- end }}
{{- end }}
