{{- if include "forebay.hasAlerts" . }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "forebay.fullname" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- merge (include "forebay.labels" . | fromYaml) .Values.monitoring.labels | toYaml | nindent 4 }}
spec:
  {{- /* The operator of another release must not hide the absence of this one. */}}
  {{- $own := printf "absent(forebay_operator_queue_length{namespace=%q})" .Release.Namespace }}
  {{- .Files.Get "files/alerts.yaml" | replace "absent(forebay_operator_queue_length)" $own | nindent 2 }}
{{- end }}
