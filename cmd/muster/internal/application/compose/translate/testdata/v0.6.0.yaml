services:
  db:
    image: postgres
    restart: unless-stopped
    environment: {POSTGRES_PASSWORD: secret}
    volumes: [data:/var/lib/postgresql/data, memory:/scratch:ro]
    shm_size: 64m
    stop_grace_period: 1m
    healthcheck: {test: [CMD, pg_isready], interval: 5s}
  migrate:
    image: app
    restart: on-failure:3
    tmpfs: [/tmp]
    depends_on: [db]
  web:
    image: app
    user: "70:71"
    group_add: [audio]
    ulimits: {nofile: 1024}
    ports: ["8080:80"]
    devices: [/dev/fuse]
    device_cgroup_rules: ["c 1:3 rw"]
    sysctls: {net.core.somaxconn: 1024}
    tmpfs: ["/run:size=1m"]
    volumes: [./nginx.conf:/etc/nginx.conf, ./html:/srv:ro, ./large:/large:ro]
    depends_on: {migrate: {condition: service_completed_successfully}}
  sidecar:
    image: app
    init: true
    network_mode: service:web
    deploy: {restart_policy: {delay: 1s}}
  monitor:
    image: app
    network_mode: host
    deploy: {mode: global}
volumes:
  data:
  memory: {driver_opts: {type: tmpfs, device: tmpfs, o: size=1m}}
