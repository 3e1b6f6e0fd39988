name: shop
services:
  web:
    image: jwilder/whoami
    ports: ["8080:8000"]
    deploy: {replicas: 2}
  worker:
    image: busybox
    command: sh -c 'echo "QUEUE_URL is not set"; exit 1'
    restart: always
