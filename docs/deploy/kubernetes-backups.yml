# The volume for backups: see docs/run/kubernetes.md. It is not in kubernetes.yml, so that it remains if
# you delete that manifest.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: balsa-backups
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 50Gi}
