# A cluster of three nodes on Kubernetes: see docs/run/kubernetes.md. It needs cert-manager with its
# csi-driver, the Secret "balsa", kubernetes-backups.yml, and the address of your image in place of
# the placeholder. Do not add a hook or a job that runs "balsa init": it would turn pods that have
# lost their volumes into a new, empty cluster.

# The CA of this cluster. Any account that may request its certificates can run a node.
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: balsa-self-signed
spec:
  selfSigned: {}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: balsa-ca
spec:
  isCA: true
  commonName: balsa CA
  secretName: balsa-ca
  duration: 87600h
  privateKey:
    algorithm: ECDSA
    size: 256
    rotationPolicy: Never # with a new key, a renewed node would not trust the others
  issuerRef:
    name: balsa-self-signed
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: balsa
spec:
  ca:
    secretName: balsa-ca
---
# The names of the pods. They must find each other before they can be ready.
apiVersion: v1
kind: Service
metadata:
  name: balsa
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: balsa}
  ports:
    - {name: api, port: 8080}
---
# One address for clients. It leads to the nodes that are ready.
apiVersion: v1
kind: Service
metadata:
  name: balsa-api
spec:
  selector: {app.kubernetes.io/name: balsa}
  ports:
    - {name: api, port: 8080}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: balsa
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/name: balsa}
  ingress:
    - ports: [{port: 8080}, {port: 8081}]
    - from:
        - podSelector:
            matchLabels: {app.kubernetes.io/name: balsa}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: balsa
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: balsa}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: balsa
spec:
  serviceName: balsa
  replicas: 3
  podManagementPolicy: Parallel # one pod alone never becomes ready
  minReadySeconds: 10
  # A RollingUpdate would delete a second pod while one is down. Run kubernetes-update.sh instead.
  updateStrategy:
    type: OnDelete
    rollingUpdate: null # removes the default from an existing StatefulSet
  selector:
    matchLabels: {app.kubernetes.io/name: balsa}
  template:
    metadata:
      labels: {app.kubernetes.io/name: balsa}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 40 # for preStop, a transfer of leadership, and --shutdown-timeout
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch # otherwise each start opens the data to the group
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app.kubernetes.io/name: balsa}
      containers:
        - name: balsa
          image: BALSA_IMAGE
          args:
            - serve
            - --id=$(POD_NAME)
            - --data-dir=/data/balsa
            - --seed-gossip-addrs=balsa.$(POD_NAMESPACE).svc:9000
            - --rpc-addr=[$(POD_IP)]:21001
            - --gossip-addr=[$(POD_IP)]:9000
            - --api-addr=:8080
            - --advertise-api-addr=$(POD_NAME).balsa.$(POD_NAMESPACE).svc:8080
            - --health-addr=:8081 # clients cannot use up this port's connections
            - --gossip-key-file=/etc/balsa/secret/gossip.key
            - --token-file=/etc/balsa/secret/tokens
            - --log-format=json
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            # These are variables, so that commands in kubectl exec have them, too.
            - {name: BALSA_CA_FILE, value: /etc/balsa/tls/ca.crt}
            - {name: BALSA_CERT_FILE, value: /etc/balsa/tls/tls.crt}
            - {name: BALSA_KEY_FILE, value: /etc/balsa/tls/tls.key}
            - {name: BALSA_ENDPOINTS, value: "localhost:8080"}
          ports:
            - {name: api, containerPort: 8080}
            - {name: health, containerPort: 8081}
          lifecycle:
            preStop: # the port must stay open until no machine sends new connections to it
              sleep: {seconds: 10}
          # /healthz needs no cluster, no leader and no data. A restart would not help a node that lacks them.
          startupProbe:
            httpGet: {path: /healthz, port: health, scheme: HTTPS}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 300
          livenessProbe:
            httpGet: {path: /healthz, port: health, scheme: HTTPS}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: health, scheme: HTTPS}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 3
          resources:
            requests: {cpu: 500m, memory: 640Mi}
            limits: {memory: 640Mi} # a quarter above --memory
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts: # without subPath, which would never show a new file
            - {name: data, mountPath: /data}
            - {name: tls, mountPath: /etc/balsa/tls, readOnly: true}
            - {name: secret, mountPath: /etc/balsa/secret, readOnly: true}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - name: tmp # for balsa export, list and import in kubectl exec
          emptyDir: {}
        - name: secret
          secret: {secretName: balsa}
        - name: tls # one certificate per pod: with a shared one, a single pod could vote for all
          csi:
            driver: csi.cert-manager.io
            readOnly: true
            volumeAttributes:
              csi.cert-manager.io/issuer-name: balsa
              csi.cert-manager.io/common-name: ${POD_NAME}
              csi.cert-manager.io/uri-sans: balsa:node:${POD_NAME},balsa:client:operator
              csi.cert-manager.io/dns-names: "localhost,\
                ${POD_NAME}.balsa,${POD_NAME}.balsa.${POD_NAMESPACE},${POD_NAME}.balsa.${POD_NAMESPACE}.svc,\
                ${POD_NAME}.balsa.${POD_NAMESPACE}.svc.cluster.local,\
                balsa,balsa.${POD_NAMESPACE},balsa.${POD_NAMESPACE}.svc,balsa.${POD_NAMESPACE}.svc.cluster.local,\
                balsa-api,balsa-api.${POD_NAMESPACE},balsa-api.${POD_NAMESPACE}.svc,balsa-api.${POD_NAMESPACE}.svc.cluster.local"
              csi.cert-manager.io/ip-sans: 127.0.0.1,::1
              csi.cert-manager.io/key-usages: digital signature,server auth,client auth
              csi.cert-manager.io/key-algorithm: ECDSA # the default, RSA, makes each new connection slower
              csi.cert-manager.io/renew-before: 1080h # 45 of 90 days, long before a node warns
              csi.cert-manager.io/fs-group: "65532"
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
---
# Makes a backup every day, and deletes those that are older than 30 days, or the oldest if the volume is full.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: balsa-backup
spec:
  schedule: "17 3 * * *"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 3
      activeDeadlineSeconds: 21600
      template:
        spec:
          restartPolicy: Never # each attempt has another pod, and so another file
          automountServiceAccountToken: false
          enableServiceLinks: false
          securityContext:
            runAsNonRoot: true
            runAsUser: 65532
            runAsGroup: 65532
            fsGroup: 65532
            fsGroupChangePolicy: OnRootMismatch
            seccompProfile: {type: RuntimeDefault}
          containers:
            - name: backup
              image: BALSA_IMAGE
              args:
                - backup
                - /backups/$(POD_NAME).backup
                - --rotate=30d
                - --endpoints=balsa-api.$(POD_NAMESPACE).svc:8080
                - --timeout=1m
                - --ca-file=/etc/balsa/tls/ca.crt
                - --cert-file=/etc/balsa/tls/tls.crt
                - --key-file=/etc/balsa/tls/tls.key
              env:
                - name: POD_NAME
                  valueFrom: {fieldRef: {fieldPath: metadata.name}}
                - name: POD_NAMESPACE
                  valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
              resources:
                requests: {cpu: 100m, memory: 128Mi}
                limits: {memory: 256Mi}
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities: {drop: [ALL]}
              volumeMounts:
                - {name: backups, mountPath: /backups}
                - {name: tls, mountPath: /etc/balsa/tls, readOnly: true}
          volumes:
            - name: backups
              persistentVolumeClaim: {claimName: balsa-backups}
            - name: tls
              csi:
                driver: csi.cert-manager.io
                readOnly: true
                volumeAttributes:
                  csi.cert-manager.io/issuer-name: balsa
                  csi.cert-manager.io/common-name: backup
                  csi.cert-manager.io/uri-sans: balsa:client:backup
                  csi.cert-manager.io/key-usages: digital signature,client auth
                  csi.cert-manager.io/key-algorithm: ECDSA
                  csi.cert-manager.io/fs-group: "65532"
