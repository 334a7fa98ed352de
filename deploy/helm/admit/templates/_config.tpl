{{/* The settings that the rest of the chart depends on. */}}
{{- define "admit.managedConfig" -}}
data: /var/lib/admit/data
grpc_addr: 0.0.0.0:7420
peer_addr: 0.0.0.0:7421
http_addr: 0.0.0.0:7422
bootstrap_expect: {{ .Values.replicas }}
join:
{{- range until (int .Values.replicas) }}
  - {{ include "admit.name" $ }}-{{ . }}.{{ include "admit.peerDomain" $ }}:7421
{{- end }}
peer_ca: /etc/admit/tls/ca.crt
peer_cert: /etc/admit/tls/tls.crt
peer_key: /etc/admit/tls/tls.key
insecure_plaintext: {{ .Values.insecurePlaintext }}
{{- if not .Values.insecurePlaintext }}
tls_cert: /etc/admit/tls/tls.crt
tls_key: /etc/admit/tls/tls.key
tokens_file: /etc/admit/tokens/tokens
{{- end }}
{{- if .Values.policy.content }}
policy_file: /etc/admit/policy/policy.yaml
{{- end }}
{{- end }}

{{/* Kubernetes kills a pod that is still stopping at the end of the grace period. shutdown is the program's default. */}}
{{- define "admit.checkGracePeriod" -}}
{{- $drain := default "0s" (.values.config).drain_delay -}}
{{- $shutdown := default .shutdown (.values.config).shutdown_timeout -}}
{{- $grace := int .values.terminationGracePeriodSeconds -}}
{{- $start := now -}}
{{- if ($start | mustDateModify $drain | mustDateModify $shutdown).After ($start | mustDateModify (printf "%ds" $grace)) -}}
{{- fail (printf "%sconfig.drain_delay (%s) plus %sconfig.shutdown_timeout (%s) is longer than %sterminationGracePeriodSeconds (%d), so Kubernetes would kill %s while they stop; raise the grace period or lower the others" .prefix $drain .prefix $shutdown .prefix $grace .pods) -}}
{{- end -}}
{{- end }}

{{- define "admit.config" -}}
{{- include "admit.checkGracePeriod" (dict "values" .Values "prefix" "" "shutdown" "10s" "pods" "nodes") -}}
{{- $managed := include "admit.managedConfig" . -}}
{{- range $key := concat (keys (fromYaml $managed)) (list "grpc_advertise" "peer_advertise" "backup_dir") -}}
{{- if hasKey $.Values.config $key }}{{ fail (printf "config.%s is set by the chart; remove it" $key) }}{{ end -}}
{{- end -}}
{{ $managed }}
{{- with .Values.config }}
{{ toYaml . }}
{{- end }}
{{- end }}
