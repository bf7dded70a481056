{{- define "forebay.test.definitions" -}}
{{- $kinds := list -}}
{{- range $path, $_ := .Files.Glob "files/crds/*.yaml" -}}
{{- $kinds = append $kinds ($.Files.Get $path | fromYaml).spec.names.kind -}}
{{- end -}}
import asyncio, sys
from forebay.runtime import in_cluster
async def discover():
    async with in_cluster() as api:
        return await api.request("GET", "/apis/forebay.dev/v1alpha1")
status, body = asyncio.run(discover())
if status != 200:
    sys.exit(f"the API server answered {status}: {body.get('message')}")
missing = set({{ $kinds | toJson }}) - {each["kind"] for each in body["resources"]}
sys.exit(f"not served: {missing}" if missing else None)
{{- end -}}
{{ include "forebay.test" (dict "chart" . "name" "test-crds" "script" (include "forebay.test.definitions" .)) }}
