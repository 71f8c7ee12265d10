x-app: &app
  build: .
  init: true
  environment:
    PGHOST: db
    PGUSER: postgres
    PGCONNECT_TIMEOUT: 2
    RELEASE: ${RELEASE:-1}
  volumes:
    - uploads:/uploads
    - ./motd.txt:/www/motd.txt
services:
  web:
    <<: *app
    depends_on:
      migrate: { condition: service_completed_successfully }
  worker:
    <<: *app
    command: sh /worker.sh
    depends_on:
      migrate: { condition: service_completed_successfully }
  migrate:
    <<: *app
    command: sh /migrate.sh
    depends_on:
      db: { condition: service_healthy }
  db:
    image: postgres:17
    environment:
      POSTGRES_PASSWORD: change-me
      RELEASE: ${RELEASE:-1}
    volumes:
      - ./data:/var/lib/postgresql/data
    healthcheck:
      test: psql -h /tmp -U postgres -c 'select 1'
      interval: 5s
      start_period: 1m
volumes:
  uploads:
