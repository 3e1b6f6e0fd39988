# A cluster in containers: three apiservers behind a load balancer, two schedulers, two controller
# managers and three nodes. Requires docker-compose 1.29 or later, or docker compose v2.
#
# `make containers-up` builds the images and starts the cluster. To do it manually, run
# deploy/compose/images and then docker-compose up -d.
#
# apiserver1 creates the cluster. The tokens service creates a join token for each role, and each
# container sees only its own role's token. Containers wait for their token at first start, and do not
# need it afterwards.

x-apiserver: &apiserver
  image: muster/control-plane
  restart: unless-stopped
  healthcheck:
    test: [CMD, /muster, health, --data-dir, /var/lib/muster/server]
    interval: 10s
    timeout: 5s

x-scheduler: &scheduler
  image: muster/control-plane
  command: [scheduler, --join-file, /tokens/scheduler/token]
  restart: unless-stopped
  healthcheck:
    test: [CMD, /muster, health, --data-dir, /var/lib/muster/scheduler]
    interval: 10s
    timeout: 5s

x-controller-manager: &controller-manager
  image: muster/control-plane
  command: [controller-manager, --join-file, /tokens/controller-manager/token]
  restart: unless-stopped
  healthcheck:
    test: [CMD, /muster, health, --data-dir, /var/lib/muster/controller-manager]
    interval: 10s
    timeout: 5s

# A node runs nested containers: it mounts file systems, creates network namespaces and cgroups, and
# sets network sysctls. It is not privileged, sees no host devices and loads no modules. It is still
# not a security boundary: root inside can become root on the host. Its pods cannot have more
# privileges than the node.
x-node: &node
  image: muster/node
  command: [--join-file, /tokens/node/token]
  restart: unless-stopped
  cap_add: [SYS_ADMIN, NET_ADMIN, SYS_PTRACE, DAC_READ_SEARCH]
  security_opt: ["apparmor=unconfined", "seccomp=unconfined"]
  tmpfs: ["/run:exec", "/tmp:exec"]

services:
  apiserver1:
    <<: *apiserver
    container_name: muster-apiserver1
    hostname: apiserver1
    # The nodes have no TUN device for WireGuard, and their packets never leave this machine.
    command: [apiserver, --cluster-name, muster-compose, --overlay, vxlan]
    volumes: ["apiserver1:/var/lib/muster"]
    ports: ["127.0.0.1:${MUSTER_DASHBOARD_PORT}:6441"]
    networks: {cluster: {ipv4_address: "${MUSTER_NETWORK}.11"}}
  apiserver2:
    <<: *apiserver
    container_name: muster-apiserver2
    hostname: apiserver2
    command: [apiserver, --join-file, /tokens/server/token]
    volumes: ["apiserver2:/var/lib/muster", "token-server:/tokens/server:ro"]
    networks: {cluster: {ipv4_address: "${MUSTER_NETWORK}.12"}}
  apiserver3:
    <<: *apiserver
    container_name: muster-apiserver3
    hostname: apiserver3
    command: [apiserver, --join-file, /tokens/server/token]
    volumes: ["apiserver3:/var/lib/muster", "token-server:/tokens/server:ro"]
    networks: {cluster: {ipv4_address: "${MUSTER_NETWORK}.13"}}

  tokens:
    image: muster/control-plane
    container_name: muster-tokens
    command:
      - token
      - create
      - --kubeconfig=/var/lib/muster/server/kubeconfig
      - --role=server,scheduler,controller-manager,node
      - --ttl=1h
      - --out-dir=/tokens
    # Retry until the API responds.
    restart: on-failure
    volumes:
      - apiserver1:/var/lib/muster:ro
      - token-server:/tokens/server
      - token-scheduler:/tokens/scheduler
      - token-controller-manager:/tokens/controller-manager
      - token-node:/tokens/node
    networks: {cluster: {ipv4_address: "${MUSTER_NETWORK}.14"}}

  # A single address for kubectl, which survives the loss of an apiserver.
  balancer:
    image: muster/control-plane
    container_name: muster-balancer
    command:
      - dev
      - balancer
      - --listen=:6443
      - --server=${MUSTER_NETWORK}.11:6443
      - --server=${MUSTER_NETWORK}.12:6443
      - --server=${MUSTER_NETWORK}.13:6443
    restart: unless-stopped
    ports: ["127.0.0.1:${MUSTER_PORT}:6443"]
    networks: {cluster: {ipv4_address: "${MUSTER_NETWORK}.10"}}

  scheduler1:
    <<: *scheduler
    container_name: muster-scheduler1
    hostname: scheduler1
    volumes: ["scheduler1:/var/lib/muster", "token-scheduler:/tokens/scheduler:ro"]
    networks: {cluster: {ipv4_address: "${MUSTER_NETWORK}.21"}}
  scheduler2:
    <<: *scheduler
    container_name: muster-scheduler2
    hostname: scheduler2
    volumes: ["scheduler2:/var/lib/muster", "token-scheduler:/tokens/scheduler:ro"]
    networks: {cluster: {ipv4_address: "${MUSTER_NETWORK}.22"}}

  controller-manager1:
    <<: *controller-manager
    container_name: muster-controller-manager1
    hostname: controller-manager1
    volumes: ["controller-manager1:/var/lib/muster", "token-controller-manager:/tokens/controller-manager:ro"]
    networks: {cluster: {ipv4_address: "${MUSTER_NETWORK}.31"}}
  controller-manager2:
    <<: *controller-manager
    container_name: muster-controller-manager2
    hostname: controller-manager2
    volumes: ["controller-manager2:/var/lib/muster", "token-controller-manager:/tokens/controller-manager:ro"]
    networks: {cluster: {ipv4_address: "${MUSTER_NETWORK}.32"}}

  node1:
    <<: *node
    container_name: muster-node1
    hostname: node1
    volumes: ["node1:/var/lib/muster", "token-node:/tokens/node:ro"]
    networks: {cluster: {ipv4_address: "${MUSTER_NETWORK}.41"}}
  node2:
    <<: *node
    container_name: muster-node2
    hostname: node2
    volumes: ["node2:/var/lib/muster", "token-node:/tokens/node:ro"]
    networks: {cluster: {ipv4_address: "${MUSTER_NETWORK}.42"}}
  node3:
    <<: *node
    container_name: muster-node3
    hostname: node3
    volumes: ["node3:/var/lib/muster", "token-node:/tokens/node:ro"]
    networks: {cluster: {ipv4_address: "${MUSTER_NETWORK}.43"}}

networks:
  cluster:
    ipam:
      config: [{subnet: "${MUSTER_NETWORK}.0/24"}]

volumes:
  apiserver1:
  apiserver2:
  apiserver3:
  scheduler1:
  scheduler2:
  controller-manager1:
  controller-manager2:
  node1:
  node2:
  node3:
  token-server:
  token-scheduler:
  token-controller-manager:
  token-node:
