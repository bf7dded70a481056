{{- if .Values.crds.enabled }}
{{- $policy := "helm.sh/resource-policy" }}
{{- $checksum := "forebay.dev/checksum" }}
{{- range $path, $_ := .Files.Glob "files/crds/*.yaml" }}
{{- $definition := $.Files.Get $path | fromYaml }}
{{- $annotations := $definition.metadata.annotations }}
{{- $live := lookup $definition.apiVersion $definition.kind "" $definition.metadata.name }}
{{- $found := dig "metadata" "annotations" dict $live }}
{{- if or (not $live) (hasKey $found "meta.helm.sh/release-name") $.Values.crds.adopt }}
{{- if $.Values.crds.keep }}
{{- /* Argo CD ignores the keep policy when it prunes what the chart no longer renders. */}}
{{- $_ := set $annotations "argocd.argoproj.io/sync-options" "Prune=false" }}
{{- $_ := set $annotations "argocd.argoproj.io/compare-options" "IgnoreExtraneous" }}
{{- else }}
{{- $_ := unset $annotations $policy }}
{{- end }}
{{- $labels := merge (include "forebay.labels" $ | fromYaml) $definition.metadata.labels }}
{{- $_ := set $definition.metadata "labels" $labels }}
---
{{ toYaml $definition }}
{{- /* A CRD that was applied without Helm is left out. It must be current, or new fields would be dropped, and have the
keep policy, or Helm would delete it if an earlier revision of this release included it. */}}
{{- else if or (ne (get $found $checksum) (get $annotations $checksum)) (ne (get $found $policy) "keep") }}
{{- fail (printf "the CRD %s is not managed by Helm and differs from this chart's. Run `kubectl apply --server-side --force-conflicts -f` on the chart's files/crds first, or add `--set crds.adopt=true --take-ownership`" $definition.metadata.name) }}
{{- end }}
{{- end }}
{{- end }}
