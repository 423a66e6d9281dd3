# Three nodes on one machine, each in a container:
#   docker compose -f docs/deploy/compose.yml up --build --detach
# After the first start, create the cluster. Do not repeat this if the nodes should have data:
#   docker compose -f docs/deploy/compose.yml exec node1 /balsa init 1 2 3 --endpoints node1:8080
# Then use localhost:3001 to 3003, as after "balsa demo". The nodes trust their private network, and only
# this machine reaches their API. For several machines, see docs/run/production.md.
name: balsa

x-node: &node
  build:
    context: ../..
    dockerfile: docs/deploy/Dockerfile
  # Unlike on-failure, this also starts the nodes after Docker or the machine has restarted. A node that
  # was removed from the cluster ends again and again: stop it with "docker compose stop".
  restart: unless-stopped
  stop_grace_period: 30s

services:
  node1:
    <<: *node
    environment: &settings
      BALSA_ID: 1
      BALSA_RPC_ADDR: node1:21001
      BALSA_API_ADDR: node1:8080
      BALSA_GOSSIP_ADDR: node1:20001
      BALSA_SEED_GOSSIP_ADDRS: node1:20001,node2:20001,node3:20001
      BALSA_INSECURE: "true"
      # With !*, the nodes reject all other names except localhost, which stops DNS rebinding by web pages.
      BALSA_ALLOWED_HOSTS: "node1,node2,node3,host.docker.internal,!*"
    ports: ["127.0.0.1:3001:8080"]
    volumes: ["data1:/data"]
  node2:
    <<: *node
    environment:
      <<: *settings
      BALSA_ID: 2
      BALSA_RPC_ADDR: node2:21001
      BALSA_API_ADDR: node2:8080
      BALSA_GOSSIP_ADDR: node2:20001
    ports: ["127.0.0.1:3002:8080"]
    volumes: ["data2:/data"]
  node3:
    <<: *node
    environment:
      <<: *settings
      BALSA_ID: 3
      BALSA_RPC_ADDR: node3:21001
      BALSA_API_ADDR: node3:8080
      BALSA_GOSSIP_ADDR: node3:20001
    ports: ["127.0.0.1:3003:8080"]
    volumes: ["data3:/data"]

volumes:
  data1:
  data2:
  data3:
