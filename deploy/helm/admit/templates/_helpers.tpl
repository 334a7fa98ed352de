{{/* Short enough for the suffixes that Kubernetes adds to StatefulSet and Job names. */}}
{{- define "admit.name" -}}
{{- $name := ternary .Release.Name (printf "%s-admit" .Release.Name) (contains "admit" .Release.Name) -}}
{{- if gt (len $name) 50 }}{{ fail (printf "name %q is longer than 50 characters; use a shorter release name" $name) }}{{ end -}}
{{- $name -}}
{{- end }}

{{/* The name that callers use, which the node certificate must include. */}}
{{- define "admit.host" -}}
{{ include "admit.name" . }}.{{ .Release.Namespace }}.svc
{{- end }}

{{- define "admit.peerDomain" -}}
{{ include "admit.name" . }}-peers.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "admit.backupDir" -}}
{{ ternary "/var/lib/admit/backups" "/var/lib/admit-backups" (empty (default dict .Values.backup).claimName) }}
{{- end }}

{{- define "admit.labels" -}}
app.kubernetes.io/name: admit
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{/* The component keeps the Jobs' pods out of the Services and the disruption budget. */}}
{{- define "admit.nodeLabels" -}}
{{ include "admit.labels" . }}
app.kubernetes.io/component: node
{{- end }}

{{/* Pod and container fields that the nodes, the proxy and the Jobs share. */}}
{{- define "admit.pod" -}}
{{ with .Values.serviceAccountName -}}
serviceAccountName: {{ quote . }}
{{ end -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext:
  runAsNonRoot: true
  {{- if not .Values.platformAssignsUser }}
  {{- $id := default 65532 .Values.userID | int64 }}
  runAsUser: {{ $id }}
  runAsGroup: {{ $id }}
  fsGroup: {{ $id }}
  {{- end }}
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
imagePullSecrets: {{ toJson .Values.imagePullSecrets }}
nodeSelector: {{ toJson .Values.nodeSelector }}
tolerations: {{ toJson .Values.tolerations }}
{{- end }}

{{- define "admit.container" -}}
{{- $repository := required "image.repository is required: build deploy/Dockerfile and push it to your registry" .Values.image.repository -}}
image: {{ printf "%s:%s" $repository (required "image.tag is required" .Values.image.tag) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}
