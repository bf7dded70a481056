{{/* A memory quantity in whole MiB. */}}
{{- define "forebay.mebibytes" -}}
{{- $text := toString . -}}
{{- $unit := regexFind "(m|k|[MGTPE]i?|Ki)$" $text -}}
{{- $decimal := dict "" 1.0 "m" 1e-3 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "P" 1e15 "E" 1e18 -}}
{{- $binary := dict "Ki" 0x1p10 "Mi" 0x1p20 "Gi" 0x1p30 "Ti" 0x1p40 "Pi" 0x1p50 "Ei" 0x1p60 -}}
{{- divf (mulf (trimSuffix $unit $text | float64) (get (merge $decimal $binary) $unit)) 0x1p20 | floor | int64 -}}
{{- end -}}

{{/* The operator's requests and limits. With Roles only, each namespace has a connection for every watched kind. */}}
{{- define "forebay.operatorResources" -}}
{{- $resources := deepCopy (.Values.operator.resources | default dict) -}}
{{- $requests := $resources.requests | default dict -}}
{{- $limits := $resources.limits | default dict -}}
{{- $count := len (include "forebay.namespaces" . | fromJson).names -}}
{{- $watches := ternary 0 (mul 4 (sub $count 1)) (or .Values.clusterWide .Values.allNamespaces) -}}
{{- $request := add 128 $watches -}}
{{- $limit := max (add 512 $watches) (include "forebay.mebibytes" ($requests.memory | default 0)) -}}
{{- if $limits.memory -}}
{{- $given := include "forebay.mebibytes" $limits.memory | int64 -}}
{{- $needed := add 192 $watches -}}
{{- if and $watches (lt $given $needed) -}}
{{- $problem := printf "operator.resources.limits.memory: %v is too little to watch %d namespaces one by one" $limits.memory $count -}}
{{- fail (printf "%s; set clusterWide=true, or set the limit to %dMi" $problem $limit) -}}
{{- end -}}
{{- $request = min $request $given -}}
{{- end -}}
{{- $_ := set $requests "memory" ($requests.memory | default (printf "%dMi" $request)) -}}
{{- $_ := set $limits "memory" ($limits.memory | default (printf "%dMi" $limit)) -}}
{{- dict "requests" $requests "limits" $limits | toYaml -}}
{{- end -}}
