{{- if .Values.networkPolicy.enabled }}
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
  policyTypes: [Ingress, Egress]
  ingress:
    - ports:
        - protocol: TCP
          port: health
  egress:
    # DNS: some clusters refer to the API server by host name.
    - ports:
        - protocol: UDP
          port: 53
        - protocol: TCP
          port: 53
    # A NetworkPolicy cannot select the API server, so allow its ports to any address.
    - ports:
        {{- range .Values.networkPolicy.apiServerPorts }}
        - protocol: TCP
          port: {{ . }}
        {{- end }}
    # All ports, because each resource chooses its own gRPC port.
    - to:
        - namespaceSelector: {}
          podSelector:
            matchLabels:
              app.kubernetes.io/part-of: forebay
              app.kubernetes.io/managed-by: forebay-operator
{{- end }}
