{{/* Labels of the pods that the operator creates. */}}
{{- define "forebay.managedLabels" -}}
app.kubernetes.io/part-of: forebay
app.kubernetes.io/managed-by: forebay-operator
{{- end -}}

{{/* A policy sees the port of the endpoint, which is 5353 on OpenShift. */}}
{{- define "forebay.egress.dns" -}}
- ports:
    {{- range list 53 5353 }}
    - protocol: UDP
      port: {{ . }}
    - protocol: TCP
      port: {{ . }}
    {{- end }}
{{- end -}}

{{/* A NetworkPolicy can select the API server only by its ports and addresses. */}}
{{- define "forebay.egress.apiServer" -}}
- ports:
    {{- range .Values.networkPolicy.apiServerPorts }}
    - protocol: TCP
      port: {{ . }}
    {{- end }}
  {{- with .Values.networkPolicy.apiServerCidrs }}
  to:
    {{- range . }}
    - ipBlock:
        cidr: {{ quote . }}
    {{- end }}
  {{- end }}
{{- end -}}

{{/* All ports, because each resource chooses its own. */}}
{{- define "forebay.egress.managedPods" -}}
- to:
    - namespaceSelector: {}
      podSelector:
        matchLabels:
          {{- include "forebay.managedLabels" . | nindent 10 }}
{{- end -}}
