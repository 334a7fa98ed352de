apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "admit.name" . }}
  labels: {{- include "admit.labels" . | nindent 4 }}
data:
  admitd.yaml: |
    {{- include "admit.config" . | nindent 4 }}
{{- if .Values.policy.content }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "admit.name" . }}-policy
  labels: {{- include "admit.labels" . | nindent 4 }}
data:
  policy.yaml: {{ toJson .Values.policy.content }}
{{- end }}
