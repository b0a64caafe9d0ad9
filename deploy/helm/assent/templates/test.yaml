# Every pod must resolve and be ready. This needs neither certificates nor a token.
apiVersion: v1
kind: Pod
{{ include "assent.metadata" (list . "-test") }}
    app.kubernetes.io/component: test
  annotations:
    helm.sh/hook: test
spec:
  {{- include "assent.pod" . | nindent 2 }}
  restartPolicy: Never
  containers:
    - name: test
      {{- include "assent.container" . | nindent 6 }}
      resources:
        requests: { cpu: 50m, memory: 128Mi }
        limits: { memory: 128Mi }
      command:
        - node
        - --input-type=module
        - --eval
        - |
          for (const host of process.argv.slice(1)) {
            const answer = await fetch(`http://${host}/readyz`);
            console.log(host, await answer.text());
            if (!answer.ok) process.exitCode = 1;
          }
        {{- range until (int .Values.replicas) }}
        - {{ include "assent.name" $ }}-{{ . }}.{{ include "assent.peerDomain" $ }}:{{ $.Values.ports.monitoring }}
        {{- end }}
