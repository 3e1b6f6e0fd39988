services:
  web:
    image: shop.example/guestbook:1
    restart: unless-stopped
    stop_grace_period: 1s
    ports: ["8088:8080"]
    environment:
      PGHOST: db
      PGUSER: postgres
      PGPASSWORD: ${DB_PASSWORD:?Choose a password for the database}
    depends_on:
      db: { condition: service_healthy }
  db:
    image: postgres:15
    restart: unless-stopped
    environment:
      POSTGRES_PASSWORD: ${DB_PASSWORD}
    volumes: [data:/var/lib/postgresql/data]
    healthcheck:
      test: [CMD, pg_isready, -U, postgres]
      interval: 2s
      start_period: 2m
volumes:
  data:
