# The recorder deploys this project with the CLI, and from Git. The image app has the VOLUMEs /cache and /data/db.
name: shop
x-server: &server
  image: app:1
  command: [sleep, "100000"]
  restart: always
  stop_grace_period: 0s
volumes: {data: {}, messages: {}}
services:
  db:
    <<: *server
    hostname: database
    volumes: ["data:/data", "./files:/files"]
  queue: # Its hostname depends on the release.
    <<: *server
    image: busybox:latest
    volumes: ["messages:/data"]
  migrate: # A Job.
    image: busybox:latest
    command: [sh, -c, "echo migrated >>/data/migrate"]
    volumes: ["data:/data"]
    restart: "no"
  seed: # A Deployment that finishes.
    image: busybox:latest
    command: [sh, -c, "echo seeded >>/data/seed"]
    volumes: ["data:/data"]
