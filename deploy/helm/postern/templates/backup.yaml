{{- $backup := merge (deepCopy (.Values.backup | default dict)) (dict "keep" 14) }}
{{- $schedule := dig "schedule" "0 2 * * *" $backup }}
{{- if and $backup.claim $schedule (not (include "postern.restoring" .)) }}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ .Release.Name }}-backup
  {{- include "postern.metadata" (list . "backup") | nindent 2 }}
spec:
  schedule: {{ quote $schedule }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 3
      # A Job that hangs would prevent all later backups.
      activeDeadlineSeconds: 21600
      template:
        {{- $args := list "admin" "snapshot" "rotate" "/backups" (print "--keep=" (int $backup.keep)) }}
        {{- include "postern.jobPod" (dict "root" . "role" "backup" "args" $args "claim" $backup.claim) | nindent 8 }}
{{- end }}
