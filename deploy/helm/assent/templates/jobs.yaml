{{- if include "assent.hasHooks" . }}
{{- $name := include "assent.name" . }}
{{- $pods := list }}
{{- range until 9 }}{{ $pods = append $pods (printf "%s-%d" $name .) }}{{ end }}
{{- $core := list "" }}
{{- $readPods := dict "apiGroups" $core "resources" (list "pods") "resourceNames" $pods "verbs" (list "get") }}
{{- $write := list "get" "create" "patch" }}
{{- $secret := .Values.clusterSecret | default dict }}
{{- $timeout := dig "timeoutSeconds" 240 (.Values.hooks | default dict) }}

{{- $input := dict
  "name" $name
  "replicas" .Values.replicas
  "addresses" (include "assent.addresses" (list . 9) | splitList ",")
  "manage" (dig "manage" "auto" (.Values.membership | default dict))
  "guardsRollout" (not (or .Values.unsafeUpgrade .Values.maintenance (eq .Values.updateStrategy.type "OnDelete")))
  "guardsScaleDown" (not .Values.unsafeScaleDown)
  "timeoutSeconds" $timeout
  "clusterSecretKey" (empty $secret.secretName | ternary ($secret.key | default "secret") "")
  "generatesToken" (not (or .Values.adminToken.secretName (include "assent.isInExtraEnv" (list . "ASSENT_SECURITY__ADMIN_TOKEN")))) }}
{{- include "assent.job" (dict "root" . "task" "prepare" "scripts" (list "plan") "args" (list (toJson $input))
  "annotations" (dict "helm.sh/hook" "pre-install,pre-upgrade,pre-rollback" "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded")
  "limits" (dict "backoffLimit" 0 "activeDeadlineSeconds" (add $timeout 300))
  "rules" (list $readPods
    (dict "apiGroups" $core "resources" (list "pods/exec") "resourceNames" $pods "verbs" (list "get" "create"))
    (dict "apiGroups" $core "resources" (list "secrets") "resourceNames" (list (print $name "-cluster") (print $name "-generated")) "verbs" $write))) }}

{{- /* Not a hook: it must outlast Helm's timeout, and `helm install` need not wait for it. */}}
{{- if include "assent.bootstraps" . }}
{{- $trust := dig "required" true $secret | ternary "secret" "none" }}
{{- if (include "assent.tlsSecrets" . | fromYaml).peers }}{{ $trust = "tls" }}{{ end }}
{{ include "assent.job" (dict "root" . "task" "record" "scripts" list
  "args" (list $name $trust)
  "env" (include "assent.clusterSecretEnv" .)
  "envFrom" (list (dict "secretRef" (dict "name" (print $name "-generated"))))
  "limits" (dict "backoffLimit" 20)
  "rules" (list $readPods
    (dict "apiGroups" $core "resources" (list "configmaps") "resourceNames" (list $name) "verbs" (list "get"))
    (dict "apiGroups" $core "resources" (list "configmaps") "resourceNames" (list (print $name "-bootstrapped")) "verbs" $write))) }}
{{- end }}
{{- end }}
