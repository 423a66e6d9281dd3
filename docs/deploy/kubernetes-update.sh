#!/bin/sh
# Replaces the pods of balsa that differ from the StatefulSet, one at a time: see docs/run/kubernetes.md.
# It uses the current context and namespace of kubectl. If it fails, you can run it again.
# $WAIT is how long each step may take.
set -eu
timeout=${WAIT:-10m}

field() { kubectl get "$1" -o "jsonpath={$2}"; }
await() { kubectl wait "$1" --for "jsonpath={$2}=$3" --timeout "$timeout" >/dev/null; }

await statefulset/balsa .status.observedGeneration "$(field statefulset/balsa .metadata.generation)"
namespace=$(field statefulset/balsa .metadata.namespace)
revision=$(field statefulset/balsa .status.updateRevision)
replicas=$(field statefulset/balsa .spec.replicas)
outdated=$(kubectl get pods -l "app.kubernetes.io/name=balsa,controller-revision-hash!=$revision" -o 'jsonpath={.items[*].metadata.name}')

await_cluster() {
	echo "waiting until all $replicas pods have been ready for ten seconds"
	await statefulset/balsa .status.availableReplicas "$replicas"
}

for pod in $outdated; do
	await_cluster
	kubectl exec "$pod" -- /balsa status --wait "$timeout" >/dev/null
	echo "replacing $pod"
	# Unlike kubectl delete, an eviction fails if another pod is down, even if a drain has just evicted it.
	printf '{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": "%s"}}' "$pod" |
		kubectl create --raw "/api/v1/namespaces/$namespace/pods/$pod/eviction" -f - >/dev/null
	kubectl wait pods -l "statefulset.kubernetes.io/pod-name=$pod,controller-revision-hash!=$revision" --for delete --timeout "$timeout" >/dev/null
done
await_cluster
echo "all pods are up to date"
