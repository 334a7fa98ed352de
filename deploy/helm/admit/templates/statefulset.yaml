apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "admit.name" . }}
  labels: {{- include "admit.labels" . | nindent 4 }}
  annotations:
    # Tells quorum-job.yaml whether an upgrade restarts pods.
    checksum/spec: {{ include "admit.nodeSpec" . | sha256sum }}
spec:
  {{- include "admit.nodeSpec" . }}

{{- define "admit.nodeSpec" }}
{{- $name := include "admit.name" . }}
{{- $scheme := ternary "HTTP" "HTTPS" .Values.insecurePlaintext }}
{{- /* --reuse-values from an older chart has no backup section. */}}
{{- $backup := default dict .Values.backup }}
  replicas: {{ .Values.replicas }}
  serviceName: {{ $name }}-peers
  # No pod is ready without a quorum, so they must start together. Updates still go one at a time.
  podManagementPolicy: Parallel
  # Lets DNS caches learn a restarted pod's address. Some Kubernetes versions ignore it with Parallel.
  minReadySeconds: 15
  selector:
    matchLabels: {{- include "admit.nodeLabels" . | nindent 6 }}
  template:
    metadata:
      labels: {{ merge (include "admit.nodeLabels" . | fromYaml) .Values.podLabels | toJson }}
      annotations: {{ merge (dict "checksum/config" (include "admit.config" . | sha256sum)) .Values.podAnnotations | toJson }}
    spec:
      {{- include "admit.pod" . | nindent 6 }}
      terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds }}
      topologySpreadConstraints: {{ toJson .Values.topologySpreadConstraints }}
      {{- if .Values.affinity }}
      affinity: {{ toJson .Values.affinity }}
      {{- else }}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {{- include "admit.nodeLabels" . | nindent 18 }}
      {{- end }}
      containers:
        - name: admitd
          {{- include "admit.container" . | nindent 10 }}
          command: [admitd]
          args:
            - --config=/etc/admit/config/admitd.yaml
            - --grpc-advertise=$(POD_NAME).{{ include "admit.peerDomain" . }}:7420
            - --peer-advertise=$(POD_NAME).{{ include "admit.peerDomain" . }}:7421
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            {{- if dig "enabled" true $backup }}
            # Not in admitd.yaml, where an image without scheduled backups would refuse it.
            - name: ADMIT_BACKUP_DIR
              value: {{ include "admit.backupDir" . }}
            {{- end }}
            {{- if .Values.holdFeatureLevel }}
            # Not in admitd.yaml, where the release that it lets you roll back to would refuse it.
            - {name: ADMIT_HOLD_FEATURE_LEVEL, value: "true"}
            {{- end }}
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - {name: grpc, containerPort: 7420}
            - {name: peer, containerPort: 7421}
            - {name: http, containerPort: 7422}
          # /healthz responds during log replay and without a quorum, so neither causes a restart.
          livenessProbe:
            httpGet: {path: /healthz, port: http, scheme: {{ $scheme }}}
            timeoutSeconds: 5
            failureThreshold: 6
          # Ready means caught up and voting, so that a rollout or an eviction may stop the next pod.
          readinessProbe:
            httpGet: {path: "/readyz?voter", port: http, scheme: {{ $scheme }}}
            periodSeconds: 2
            timeoutSeconds: 2
          resources: {{ toJson .Values.resources }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/admit}
            {{- if $backup.claimName }}
            - {name: backups, mountPath: {{ include "admit.backupDir" . }}}
            {{- end }}
            - {name: config, mountPath: /etc/admit/config, readOnly: true}
            - {name: tls, mountPath: /etc/admit/tls, readOnly: true}
            {{- if not .Values.insecurePlaintext }}
            - {name: tokens, mountPath: /etc/admit/tokens, readOnly: true}
            {{- end }}
            {{- if .Values.policy.content }}
            - {name: policy, mountPath: /etc/admit/policy, readOnly: true}
            {{- end }}
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        {{- with $backup.claimName }}
        - name: backups
          persistentVolumeClaim: {claimName: {{ quote . }}}
        {{- end }}
        - name: config
          configMap: {name: {{ $name }}}
        - name: tls
          secret: {secretName: {{ quote .Values.tlsSecret }}, defaultMode: 0440}
        {{- if not .Values.insecurePlaintext }}
        - name: tokens
          secret: {secretName: {{ quote .Values.tokensSecret }}, defaultMode: 0440}
        {{- end }}
        {{- if .Values.policy.content }}
        - name: policy
          configMap: {name: {{ $name }}-policy}
        {{- end }}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ quote .Values.storage.size }}}
{{- end }}
