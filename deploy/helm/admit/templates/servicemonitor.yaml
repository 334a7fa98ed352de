{{- if .Values.serviceMonitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "admit.name" . }}
  labels: {{ merge (include "admit.labels" . | fromYaml) .Values.serviceMonitor.labels | toJson }}
spec:
  selector:
    matchLabels: {{- include "admit.nodeLabels" . | nindent 6 }}
  endpoints:
    - port: http
      relabelings:
        - {targetLabel: job, replacement: {{ include "admit.name" . }}}
        - {targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
      {{- if not .Values.insecurePlaintext }}
      scheme: https
      tlsConfig:
        serverName: {{ include "admit.host" . }}
        ca:
          secret: {name: {{ quote .Values.tlsSecret }}, key: ca.crt}
      authorization:
        credentials: {name: {{ quote .Values.serviceMonitor.tokenSecret }}, key: token}
      {{- end }}
{{- end }}
