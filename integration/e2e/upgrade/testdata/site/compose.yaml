services:
  web:
    image: jwilder/whoami
    ports: ["8000:8000"]
    restart: unless-stopped
    deploy:
      replicas: 2
