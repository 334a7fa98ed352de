{{- /* --reuse-values from an older chart has no proxy section. */}}
{{- if (.Values.proxy).enabled }}
{{- $name := include "admit.proxyName" . }}
{{- $proxy := .Values.proxy }}
{{- $tls := include "admit.proxyTLS" . }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  labels: {{- include "admit.proxyLabels" . | nindent 4 }}
data:
  proxy.yaml: |
    {{- include "admit.proxyConfig" . | nindent 4 }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  labels: {{- include "admit.proxyLabels" . | nindent 4 }}
spec:
  replicas: {{ $proxy.replicas }}
  # A pod with an invalid configuration never gets ready, so the old ones keep serving.
  strategy:
    rollingUpdate: {maxUnavailable: 0, maxSurge: 1}
  selector:
    matchLabels: {{- include "admit.proxyLabels" . | nindent 6 }}
  template:
    metadata:
      labels: {{ merge (include "admit.proxyLabels" . | fromYaml) .Values.podLabels | toJson }}
      annotations: {{ merge (dict "checksum/config" (include "admit.proxyConfig" . | sha256sum)) .Values.podAnnotations | toJson }}
    spec:
      {{- $values := set (omit .Values "serviceAccountName") "serviceAccountName" $proxy.serviceAccountName }}
      {{- include "admit.pod" (dict "Values" $values) | nindent 6 }}
      terminationGracePeriodSeconds: {{ $proxy.terminationGracePeriodSeconds }}
      topologySpreadConstraints: {{ toJson $proxy.topologySpreadConstraints }}
      {{- if $proxy.affinity }}
      affinity: {{ toJson $proxy.affinity }}
      {{- else }}
      # Not required, because pods that are finishing long responses would block a rollout.
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {{- include "admit.proxyLabels" . | nindent 20 }}
      {{- end }}
      containers:
        - name: proxy
          {{- include "admit.container" . | nindent 10 }}
          command: [admitd]
          args: [proxy, --config=/etc/admit/config/proxy.yaml]
          {{- with $proxy.extraEnv }}
          env: {{ toJson . }}
          {{- end }}
          ports:
            - {name: proxy, containerPort: 7425}
            - {name: metrics, containerPort: 7426}
          livenessProbe:
            httpGet: {path: /healthz, port: metrics, scheme: HTTP}
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: metrics, scheme: HTTP}
            periodSeconds: 2
            timeoutSeconds: 2
          resources: {{ toJson $proxy.resources }}
          # No subPath, because the kubelet would not update such a file when its Secret changes.
          volumeMounts:
            - {name: config, mountPath: /etc/admit/config, readOnly: true}
            {{- if $proxy.keysSecret }}
            - {name: keys, mountPath: /etc/admit/keys, readOnly: true}
            {{- end }}
            {{- if $proxy.providerKeysSecret }}
            - {name: providers, mountPath: /etc/admit/providers, readOnly: true}
            {{- end }}
            {{- if $proxy.pricesConfigMap }}
            - {name: prices, mountPath: /etc/admit/prices, readOnly: true}
            {{- end }}
            {{- if $tls }}
            - {name: proxy-tls, mountPath: /etc/admit/proxy-tls, readOnly: true}
            {{- end }}
            {{- if not .Values.insecurePlaintext }}
            - {name: tls, mountPath: /etc/admit/tls, readOnly: true}
            - {name: token, mountPath: /etc/admit/token, readOnly: true}
            {{- end }}
            {{- with $proxy.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        - name: config
          configMap: {name: {{ $name }}}
        {{- with $proxy.keysSecret }}
        - name: keys
          secret: {secretName: {{ quote . }}, defaultMode: 0440}
        {{- end }}
        {{- with $proxy.providerKeysSecret }}
        - name: providers
          secret: {secretName: {{ quote . }}, defaultMode: 0440}
        {{- end }}
        {{- with $proxy.pricesConfigMap }}
        - name: prices
          configMap: {name: {{ quote . }}}
        {{- end }}
        {{- if $tls }}
        - name: proxy-tls
          secret: {secretName: {{ quote $proxy.tlsSecret }}, defaultMode: 0440}
        {{- end }}
        {{- if not .Values.insecurePlaintext }}
        # Only the CA: the node key would let a proxy join the cluster.
        - name: tls
          secret:
            secretName: {{ quote .Values.tlsSecret }}
            items: [{key: ca.crt, path: ca.crt}]
        - name: token
          secret: {secretName: {{ quote $proxy.tokenSecret }}, defaultMode: 0440}
        {{- end }}
        {{- with $proxy.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{- include "admit.proxyLabels" . | nindent 4 }}
spec:
  selector: {{- include "admit.proxyLabels" . | nindent 4 }}
  ports:
    - {name: proxy, port: 7425, targetPort: proxy, appProtocol: {{ ternary "http" "https" (empty $tls) }}}
    - {name: metrics, port: 7426, targetPort: metrics, appProtocol: http}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  labels: {{- include "admit.proxyLabels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "admit.proxyLabels" . | nindent 6 }}
{{- if .Values.serviceMonitor.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ $name }}
  labels: {{ merge (include "admit.proxyLabels" . | fromYaml) .Values.serviceMonitor.labels | toJson }}
spec:
  selector:
    matchLabels: {{- include "admit.proxyLabels" . | nindent 6 }}
  endpoints:
    - port: metrics
      relabelings:
        - {targetLabel: job, replacement: {{ $name }}}
        - {targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
{{- end }}
{{- end }}
