apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "admit.name" . }}
  labels: {{- include "admit.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "admit.nodeLabels" . | nindent 6 }}
