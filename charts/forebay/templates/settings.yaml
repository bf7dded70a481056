apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "forebay.fullname" . }}-settings
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "forebay.labels" . | nindent 4 }}
data:
  settings.yaml: |
    {{- include "forebay.settings" . | nindent 4 }}
