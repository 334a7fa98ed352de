{{- with .Values.offline.args }}
{{- if $.Release.IsUpgrade }}{{ fail "offline.args is only for helm template; see docs/operate/kubernetes.md" }}{{ end }}
{{- $name := include "admit.name" $ }}
{{- $restore := eq (first .) "restore" }}
# Runs admitd recover or admitd restore on the volume of a stopped pod.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-offline
  labels: {{- include "admit.labels" $ | nindent 4 }}
spec:
  backoffLimit: 0
  template:
    spec:
      {{- include "admit.pod" $ | nindent 6 }}
      restartPolicy: Never
      {{- if $restore }}
      # The admit image has no shell, so this container receives the backup.
      initContainers:
        - name: upload
          image: {{ quote $.Values.offline.shellImage }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          command: [sh, -c, "until [ -e done ]; do sleep 1; done"]
          workingDir: /etc/admit/backup
          resources:
            requests: {cpu: 50m, memory: 64Mi}
            limits: {memory: 256Mi}
          volumeMounts:
            - {name: data, mountPath: /var/lib/admit}
            - {name: backup, mountPath: /etc/admit/backup}
      {{- end }}
      containers:
        - name: admitd
          {{- include "admit.container" $ | nindent 10 }}
          command: [admitd]
          args:
            {{- range . }}
            - {{ quote . }}
            {{- end }}
            - --data=/var/lib/admit/data
            {{- if $restore }}
            - /etc/admit/backup/admit.backup
            {{- end }}
          resources: {{ toJson $.Values.resources }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/admit}
            - {name: backup, mountPath: /etc/admit/backup, readOnly: true}
      volumes:
        - name: data
          persistentVolumeClaim:
            claimName: data-{{ $name }}-{{ $.Values.offline.pod }}
        - name: backup
          emptyDir: {}
{{- end }}
