#!/bin/sh
# Runs Redis or Valkey with its Sentinel, as one node. Node 1 is the first primary. Usage:
#
#   sentinel_node.sh redis-server {id} {dir} {api.port} {proxy.port} {gossip.port} {gossip-proxy.port} {proxy1.port}
set -eu
server=$1 id=$2 dir=$3 port=$4 proxy=$5 sentinel_port=$6 sentinel_proxy=$7 primary=$8
cd "$dir"
if [ ! -e server.conf ]; then # both programs keep their state in these files
	printf '%s\n' "bind 127.0.0.1" "port $port" "replica-announce-port $proxy" \
		"appendonly yes" "repl-diskless-sync-delay 0" >server.conf
	[ "$id" = 1 ] || echo "replicaof 127.0.0.1 $primary" >>server.conf
	printf '%s\n' "bind 127.0.0.1" "port $sentinel_port" "sentinel announce-port $sentinel_proxy" \
		"sentinel monitor m 127.0.0.1 $primary 2" "sentinel down-after-milliseconds m 5000" \
		"sentinel failover-timeout m 10000" >sentinel.conf
	# A Sentinel can take 10 s to learn of the replicas, and only the primary tells it. If that is
	# isolated sooner, the Sentinel would have no replica to promote.
	[ "$id" = 1 ] || echo "sentinel known-replica m 127.0.0.1 $proxy" >>sentinel.conf
fi
"$server" ./sentinel.conf --sentinel &
exec "$server" ./server.conf
