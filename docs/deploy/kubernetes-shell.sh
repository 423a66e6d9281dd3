#!/bin/sh
# Starts the pod shell-CLAIM, which has a shell, /balsa, and the volume of the claim at /data: see
# docs/run/kubernetes.md. It uses the current context and namespace of kubectl.
set -eu
claim=${1:?name a claim, such as data-balsa-0 or balsa-backups}
kubectl get pvc "$claim" >/dev/null
image=$(kubectl get statefulset balsa -o 'jsonpath={.spec.template.spec.containers[0].image}')

kubectl apply -f - <<END
apiVersion: v1
kind: Pod
metadata:
  name: shell-$claim
  labels: {app.kubernetes.io/name: balsa-shell}
spec:
  restartPolicy: Never
  terminationGracePeriodSeconds: 1
  automountServiceAccountToken: false
  enableServiceLinks: false
  securityContext:
    runAsNonRoot: true
    runAsUser: 65532
    runAsGroup: 65532
    fsGroup: 65532
    fsGroupChangePolicy: OnRootMismatch
    seccompProfile: {type: RuntimeDefault}
  affinity:
    podAffinity: # only one machine at a time can mount the volume
      preferredDuringSchedulingIgnoredDuringExecution:
        - weight: 100
          podAffinityTerm:
            topologyKey: kubernetes.io/hostname
            labelSelector:
              matchLabels: {statefulset.kubernetes.io/pod-name: ${claim#data-}}
  initContainers:
    - name: install-shell
      image: docker.io/library/busybox:1.37-musl # needs no C library
      command: [/bin/sh, -c, cp /bin/busybox /tools && /tools/busybox --install /tools]
      securityContext: &security
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities: {drop: [ALL]}
      volumeMounts:
        - {name: tools, mountPath: /tools}
  containers:
    - name: shell
      image: $image
      command: [/bin/sleep, "86400"]
      securityContext: *security
      volumeMounts:
        - {name: tools, mountPath: /bin}
        - {name: tmp, mountPath: /tmp}
        - {name: data, mountPath: /data}
  volumes:
    - {name: tools, emptyDir: {}}
    - {name: tmp, emptyDir: {}}
    - {name: data, persistentVolumeClaim: {claimName: $claim}}
END
kubectl wait "pod/shell-$claim" --for condition=Ready --timeout 10m
