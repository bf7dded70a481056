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
    {{- include "forebay.egress.dns" . | nindent 4 }}
    {{- include "forebay.egress.apiServer" . | nindent 4 }}
    {{- include "forebay.egress.managedPods" . | nindent 4 }}
{{- end }}
