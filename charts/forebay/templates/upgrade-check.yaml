{{- /* Version 0.3.0 imported quorum queues as ordinary StoreQueues, which lose their transient messages when the new
operator restarts the Store. It recorded neither which queues those are nor which messages are transient. */}}
{{- $installed := lookup "apps/v1" "Deployment" .Release.Namespace (include "forebay.fullname" .) }}
{{- $version := dig "metadata" "labels" "app.kubernetes.io/version" "" $installed }}
{{- if and (eq $version "0.3.0") (not .Values.allowTransientLoss) }}
{{- $backlogs := list }}
{{- range $namespace := ternary (list "") (include "forebay.liveNamespaces" . | fromJson).names (eq .Values.allNamespaces true) }}
{{- $brokers := dict }}
{{- range (lookup "forebay.dev/v1alpha1" "Store" $namespace "").items }}
{{- if pick (dig "spec" "listeners" dict .) "amqp" "amqps" }}
{{- $_ := set $brokers (printf "%s/%s" .metadata.namespace .metadata.name) true }}
{{- end }}
{{- end }}
{{- range (lookup "forebay.dev/v1alpha1" "StoreQueue" $namespace "").items }}
{{- $store := printf "%s/%s" (.spec.storeRef.namespace | default .metadata.namespace) .spec.storeRef.name }}
{{- $messages := add (dig "status" "ready" 0 .) (dig "status" "unacknowledged" 0 .) }}
{{- if and $messages (hasKey $brokers $store) (dig "spec" "durable" true .) }}
{{- $backlogs = append $backlogs (printf "%s/%s" .metadata.namespace .metadata.name) }}
{{- end }}
{{- end }}
{{- end }}
{{- with $backlogs }}
{{- fail (printf "the upgrade from 0.3.0 restarts the Stores, and loses the AMQP messages without delivery mode 2 in these StoreQueues, even if they were imported from quorum queues: %s. Drain them first. If their messages are persistent or may be lost, add `--set allowTransientLoss=true`" (join ", " . | abbrev 1000)) }}
{{- end }}
{{- end }}
