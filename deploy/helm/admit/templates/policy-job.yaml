{{- /* --reuse-values from 0.7.0 sets both to false, so the schema lets them pass. */}}
{{- range list "drain" "force" }}
{{- if get $.Values.policy . }}
{{- fail (printf "policy.%s no longer exists; run `admitctl policy apply FILE --%s` once by hand, and then upgrade without it (with --reuse-values, set it to false)" . .) }}
{{- end }}
{{- end }}
{{- if .Values.policy.content }}
{{- $name := include "admit.name" . }}
# Nodes use policy_file only for a new cluster's first policy, and this Job applies every later one.
# It never forces or drains, because a rollback would run those flags again.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-policy
  labels: {{- include "admit.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: post-install,post-upgrade,post-rollback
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
