{{- range $use, $tls := .Values.tls }}
{{- if $tls.issuerRef }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
{{ include "assent.metadata" (list $ (print "-" $use)) }}
spec:
  secretName: {{ get (include "assent.tlsSecrets" $ | fromYaml) $use }}
  issuerRef:
    {{- toYaml $tls.issuerRef | nindent 4 }}
  privateKey: { algorithm: ECDSA, size: 256, rotationPolicy: Always }
  {{- if eq $use "peers" }}
  usages: [digital signature, server auth, client auth]
  dnsNames: [assent-peer]
  {{- else }}
  usages: [digital signature, server auth]
  dnsNames:
    - localhost
    - "*.{{ include "assent.peerDomain" $ }}"
    {{- concat (include "assent.serviceHosts" $ | splitList ",") $tls.extraDnsNames | toYaml | nindent 4 }}
  {{- end }}
{{- end }}
{{- end }}
