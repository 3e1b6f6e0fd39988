# A project with a published port, a database that declares no port, and a service that runs once.
name: blog
services:
  web:
    image: shop.example/storefront:1.8.2
    ports: ["8080"]
    depends_on:
      migrate: { condition: service_completed_successfully }
  db:
    image: shop.example/postgres:17
    volumes: ["data:/data"]
  migrate:
    image: shop.example/storefront:1.8.2
    entrypoint: [sh, -c, echo the schema is current]
volumes:
  data:
