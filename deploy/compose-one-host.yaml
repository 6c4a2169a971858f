# A second server has separate locks, even with a volume of the same name. Use this file on one host only.
#
# Containers that call embed({ peers: 'this-machine' }) and mount the volume share their locks and schedules. Nothing is
# replicated. docs/deploy/compose.md has the rules. Copy this file to compose.yaml, and put in your image.
#
# In the Dockerfile, before USER:  RUN install -d -o node -g node /state
# Start and deploy:                docker compose up -d --scale web=3
#
# `docker compose down -v` deletes the volume, with all `once` records and keyed locks.
# To come from compose-embedded.yaml, first run `docker compose down` with that file. Its records do not move.
name: shop

x-app: &app
  image: shop:1.0.0
  # All containers must have the same user.
  user: node
  # lockd writes only to the volume. Remove this line if your application writes elsewhere.
  read_only: true
  restart: unless-stopped
  # The handlers of docs/guides/shutdown.md take up to 15 s, and NestJS needs 30 s.
  stop_grace_period: 30s
  volumes: ["locks:/state"]
  environment:
    # The lockd command reads this too.
    LOCKD_PEERS: this-machine
    # The default `dataDir` is below this directory.
    XDG_STATE_HOME: /state
    # Silences only the reminder about a second server. This replaces the image's NODE_OPTIONS, so add those.
    NODE_OPTIONS: --disable-warning=LOCKD_LOCAL_VOLUME

services:
  web:
    <<: *app
    # SIGTERM must reach Node.js. A shell or `npm start` may not pass it on.
    command: [node, server.ts]
    # Replicas cannot publish one port, so each gets a free one. A reverse proxy in this file can use web:3000.
    ports: ["127.0.0.1::3000"]
  # Delete this service if you have no worker.
  worker:
    <<: *app
    command: [node, worker.ts]

volumes:
  locks:
