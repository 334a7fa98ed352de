{{- if .Values.policy.content }}
{{- $name := include "admit.name" . }}
{{- /*
An upgrade applies the policy only if it has changed, or if the last change was never applied. A new release may read an
unchanged file differently, and would then fail the Job after the feature level has risen, when nothing can roll back.
A rollback reuses an old rendering, and helm template has no lookup, so they always apply it.
*/}}
{{- $live := lookup "v1" "ConfigMap" .Release.Namespace (print $name "-policy") }}
{{- $pending := lookup "v1" "ConfigMap" .Release.Namespace (print $name "-policy-pending") }}
{{- $before := "pre-install,pre-rollback" }}
{{- $after := "post-install,post-rollback" }}
{{- if or $pending (ne (dig "data" "policy.yaml" "" $live) .Values.policy.content) }}
  {{- $before = print $before ",pre-upgrade" }}
  {{- $after = print $after ",post-upgrade" }}
{{- end }}
{{- range $hooks, $deletion := dict $before "before-hook-creation" $after "before-hook-creation,hook-succeeded" }}
# Exists from the start of a change of policy until the Job has succeeded: one hook creates it, and the other deletes it.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-policy-pending
  labels: {{- include "admit.labels" $ | nindent 4 }}
  annotations:
    helm.sh/hook: {{ $hooks }}
    helm.sh/hook-weight: "1"
    helm.sh/hook-delete-policy: {{ $deletion }}
---
{{- end }}
# Nodes read policy_file when they start. This Job applies a change without a restart.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-policy
  labels: {{- include "admit.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: {{ $after }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 6
  # Retry while the cluster is unavailable, but not a policy that was rejected.
  podFailurePolicy:
    rules:
      - action: FailJob
        onExitCodes: {containerName: apply, operator: In, values: [1, 2]}
  template:
    metadata:
      labels: {{ merge (dict "app.kubernetes.io/component" "policy") (include "admit.labels" . | fromYaml) .Values.podLabels | toJson }}
      annotations: {{ toJson .Values.podAnnotations }}
    spec:
      {{- include "admit.pod" . | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: apply
          {{- include "admit.container" . | nindent 10 }}
          command: [admitctl]
          args:
            - policy
            - apply
            - /etc/admit/policy/policy.yaml
            - --addr={{ include "admit.host" . }}:7420
            - --drain={{ .Values.policy.drain }}
            {{- if .Values.policy.force }}
            - --force
            {{- end }}
            {{- if not .Values.insecurePlaintext }}
            - --ca-cert=/etc/admit/tls/ca.crt
            - --token-file=/etc/admit/token/token
            {{- end }}
          resources:
            requests: {cpu: 50m, memory: 64Mi}
            limits: {memory: 256Mi}
          volumeMounts:
            - {name: policy, mountPath: /etc/admit/policy, readOnly: true}
            {{- if not .Values.insecurePlaintext }}
            - {name: tls, mountPath: /etc/admit/tls, readOnly: true}
            - {name: token, mountPath: /etc/admit/token, readOnly: true}
            {{- end }}
      volumes:
        - name: policy
          configMap: {name: {{ $name }}-policy}
        {{- if not .Values.insecurePlaintext }}
        - name: tls
          secret:
            secretName: {{ quote .Values.tlsSecret }}
            items: [{key: ca.crt, path: ca.crt}]
        - name: token
          secret: {secretName: {{ quote .Values.policy.tokenSecret }}, defaultMode: 0440}
        {{- end }}
{{- end }}
