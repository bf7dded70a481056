{{- define "forebay.test.operator" -}}
import urllib.request
url = "http://{{ include "forebay.fullname" . }}-metrics.{{ .Release.Namespace }}.svc:8080/readyz"
direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
print(url, direct.open(url, timeout=30).status)
{{- end -}}
{{ include "forebay.test" (dict "chart" . "name" "test-up" "script" (include "forebay.test.operator" .)) }}
