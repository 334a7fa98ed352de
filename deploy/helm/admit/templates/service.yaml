apiVersion: v1
kind: Service
metadata:
  name: {{ include "admit.name" . }}
  labels: {{- include "admit.labels" . | nindent 4 }}
spec:
  selector: {{- include "admit.nodeLabels" . | nindent 4 }}
  ports:
    - {name: grpc, port: 7420, targetPort: grpc, appProtocol: {{ ternary "grpc" "tls" .Values.insecurePlaintext }}}
    - {name: http, port: 7422, targetPort: http, appProtocol: {{ ternary "http" "https" .Values.insecurePlaintext }}}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "admit.name" . }}-peers
  labels: {{- include "admit.nodeLabels" . | nindent 4 }}
spec:
  clusterIP: None
  # Nodes must find each other before any of them can be ready.
  publishNotReadyAddresses: true
  selector: {{- include "admit.nodeLabels" . | nindent 4 }}
  ports:
    - {name: grpc, port: 7420, targetPort: grpc, appProtocol: {{ ternary "grpc" "tls" .Values.insecurePlaintext }}}
    - {name: peer, port: 7421, targetPort: peer, appProtocol: tcp}
    - {name: http, port: 7422, targetPort: http, appProtocol: {{ ternary "http" "https" .Values.insecurePlaintext }}}
