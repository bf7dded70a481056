{{/* Name of the operator's objects: at most 53 characters, which leaves space for suffixes in a Service name. */}}
{{- define "forebay.fullname" -}}
{{- if .Values.fullnameOverride -}}
{{- .Values.fullnameOverride | trunc 53 | trimSuffix "-" -}}
{{- else -}}
{{- $name := default .Chart.Name .Values.nameOverride -}}
{{- ternary .Release.Name (printf "%s-%s" .Release.Name $name) (contains $name .Release.Name) | trunc 53 | trimSuffix "-" -}}
{{- end -}}
{{- end -}}

{{/* Name of objects outside the release namespace, unique across releases. */}}
{{- define "forebay.globalName" -}}
{{- printf "%s:%s" .Release.Namespace (include "forebay.fullname" .) -}}
{{- end -}}

{{/* Labels by which the operator's pods are selected; they never change. */}}
{{- define "forebay.selector" -}}
app.kubernetes.io/name: forebay-operator
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end -}}

{{/* Labels of all objects. */}}
{{- define "forebay.labels" -}}
{{- $own := fromYaml (include "forebay.selector" .) -}}
{{- $_ := set $own "app.kubernetes.io/part-of" "forebay" -}}
{{- $_ := set $own "app.kubernetes.io/managed-by" .Release.Service -}}
{{- $_ := set $own "app.kubernetes.io/version" (.Chart.AppVersion | trunc 63) -}}
{{- $_ := set $own "helm.sh/chart" (printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" | trunc 63) -}}
{{- merge $own .Values.commonLabels | toYaml -}}
{{- end -}}

{{/* The image, by digest where one is given. */}}
{{- define "forebay.image" -}}
{{ include "forebay.imageName" (dict "chart" . "image" .Values.image) }}
{{- end -}}

{{/* An image reference. Arguments: `chart` (the whole context), `image`. */}}
{{- define "forebay.imageName" -}}
{{- with .image -}}
{{- if .digest -}}
{{ .repository }}@{{ .digest }}
{{- else -}}
{{ .repository }}:{{ .tag | default $.chart.Chart.AppVersion }}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* Not empty if the release creates the ClusterRoles for users. */}}
{{- define "forebay.hasUserRoles" -}}
{{- if ternary .Values.userRoles .Values.crds.enabled (kindIs "bool" .Values.userRoles) }}true{{ end -}}
{{- end -}}

{{/* Not empty if the release creates the PrometheusRule. Helm cannot ask what an account may create, so by default only
a release with cluster-wide objects, which an administrator installs, has it. */}}
{{- define "forebay.hasAlerts" -}}
{{- $stated := .Values.monitoring.prometheusRule.enabled -}}
{{- $served := .Capabilities.APIVersions.Has "monitoring.coreos.com/v1/PrometheusRule" -}}
{{- $clusterScoped := or .Values.crds.enabled .Values.userRoles .Values.applyWarnings .Values.clusterWide .Values.allNamespaces -}}
{{- if ternary $stated (and $served $clusterScoped) (kindIs "bool" $stated) }}true{{ end -}}
{{- end -}}

{{/* The service account of Spark drivers. Each namespace belongs to one release. */}}
{{- define "forebay.sparkAccount" -}}
{{- .Values.spark.serviceAccount | default (printf "%s-spark" (include "forebay.fullname" .)) -}}
{{- end -}}

{{- define "forebay.sparkRole" -}}
{{ include "forebay.globalName" . }}:spark
{{- end -}}

{{- define "forebay.pullSecrets" -}}
{{- with .Values.image.pullSecrets -}}
imagePullSecrets:
  {{- range . }}
  - name: {{ . }}
  {{- end }}
{{- end }}
{{- end -}}

{{/* The managed namespaces, as a JSON list under `names`. */}}
{{- define "forebay.namespaces" -}}
{{- dict "names" (.Values.namespaces | default (list .Release.Namespace) | uniq) | toJson -}}
{{- end -}}

{{/* The managed namespaces that exist, under `names`, and those that are absent or terminating, under `missing`.
Only an upgrade finds any missing: a first installation should fail on them, and `helm template` sees no cluster. */}}
{{- define "forebay.liveNamespaces" -}}
{{- $names := list -}}
{{- $missing := list -}}
{{- $installed := lookup "apps/v1" "Deployment" .Release.Namespace (include "forebay.fullname" .) -}}
{{- range (include "forebay.namespaces" . | fromJson).names -}}
{{- $phase := "Active" -}}
{{- if and $installed (ne . $.Release.Namespace) -}}
{{- $phase = lookup "v1" "Namespace" "" . | dig "status" "phase" "" -}}
{{- end -}}
{{- if eq $phase "Active" -}}
{{- $names = append $names . -}}
{{- else -}}
{{- $missing = append $missing . -}}
{{- end -}}
{{- end -}}
{{- dict "names" $names "missing" $missing | toJson -}}
{{- end -}}

{{/* Pod and container security contexts for the restricted Pod Security Standard. */}}
{{- define "forebay.podSecurity" -}}
runAsNonRoot: true
{{- if kindIs "map" .Values.podSecurityContext }}
{{- range $field, $value := .Values.podSecurityContext }}
{{ $field }}: {{ toJson $value }}
{{- end }}
{{- else }}
runAsUser: 10001
runAsGroup: 10001
fsGroup: 10001
{{- end }}
seccompProfile:
  type: RuntimeDefault
{{- end -}}

{{- define "forebay.containerSecurity" -}}
allowPrivilegeEscalation: false
readOnlyRootFilesystem: true
capabilities:
  drop: [ALL]
{{- end -}}

{{/* The operator's settings file. */}}
{{- define "forebay.settings" -}}
namespaces: {{ (include "forebay.namespaces" . | fromJson).names | toJson }}
clusterWide: {{ .Values.clusterWide }}
{{- if .Values.allNamespaces }}
allNamespaces: true
{{- end }}
leaderElection: {{ .Values.leaderElection.enabled }}
{{- with .Values.logLevel }}
logLevel: {{ . }}
{{- end }}
image:
  name: {{ include "forebay.image" . | quote }}
  pullPolicy: {{ .Values.image.pullPolicy }}
  pullSecrets: {{ .Values.image.pullSecrets | toJson }}
{{- if kindIs "map" .Values.podSecurityContext }}
podSecurityContext: {{ toJson .Values.podSecurityContext }}
{{- end }}
spark:
  image:
    name: {{ include "forebay.imageName" (dict "chart" . "image" .Values.spark.image) | quote }}
    pullPolicy: {{ .Values.spark.image.pullPolicy }}
    pullSecrets: {{ .Values.spark.image.pullSecrets | toJson }}
  serviceAccount: {{ include "forebay.sparkAccount" . }}
  {{- if .Values.allNamespaces }}
  clusterRole: {{ include "forebay.sparkRole" . | quote }}
  {{- end }}
  {{- omit .Values.spark "image" "serviceAccount" | toYaml | nindent 2 }}
monitoring:
  serviceMonitor: {{ .Values.monitoring.serviceMonitor.enabled }}
  labels: {{ .Values.monitoring.labels | toJson }}
networkPolicy:
  clients: {{ toJson .Values.networkPolicy.clients }}
  metrics: {{ toJson .Values.networkPolicy.metrics }}
  operator:
    - namespaceSelector:
        matchLabels:
          kubernetes.io/metadata.name: {{ .Release.Namespace | quote }}
      podSelector:
        matchLabels:
          {{- include "forebay.selector" . | nindent 10 }}
service:
  {{- .Values.service | toYaml | nindent 2 }}
valkey:
  {{- .Values.valkey | toYaml | nindent 2 }}
{{- end -}}

{{/* A pod of `helm test` that runs a Python script: arguments `chart` (the whole context), `name`, `script`. */}}
{{- define "forebay.test" -}}
{{- $chart := .chart -}}
apiVersion: v1
kind: Pod
metadata:
  name: {{ include "forebay.fullname" $chart }}-{{ .name }}
  namespace: {{ $chart.Release.Namespace }}
  labels:
    {{- set (include "forebay.labels" $chart | fromYaml) "app.kubernetes.io/name" "forebay-test" | toYaml | nindent 4 }}
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  restartPolicy: Never
  # Needs only API discovery, which every account may use.
  serviceAccountName: default
  automountServiceAccountToken: true
  {{- with include "forebay.pullSecrets" $chart }}
  {{- nindent 2 . }}
  {{- end }}
  enableServiceLinks: false
  securityContext:
    {{- include "forebay.podSecurity" $chart | nindent 4 }}
  containers:
    - name: test
      image: {{ include "forebay.image" $chart | quote }}
      imagePullPolicy: {{ $chart.Values.image.pullPolicy }}
      command: [python, -c]
      args:
        - |
          {{- .script | nindent 10 }}
      resources:
        requests:
          cpu: 50m
          memory: 64Mi
        limits:
          cpu: 500m
          memory: 256Mi
      securityContext:
        {{- include "forebay.containerSecurity" $chart | nindent 8 }}
  {{- with $chart.Values.operator.nodeSelector }}
  nodeSelector:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- with $chart.Values.operator.tolerations }}
  tolerations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
{{- end -}}
