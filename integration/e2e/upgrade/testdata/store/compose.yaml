# Serves a file from its volume.
services:
  files:
    image: busybox
    command: httpd -f -p 80 -h /data
    ports: ["8001:80"]
    volumes: [data:/data]
    restart: unless-stopped
    stop_grace_period: 1s
volumes:
  data:
