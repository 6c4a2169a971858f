# For a new setup, use compose-one-host.yaml, which needs no secret and no `init`. It has separate locks and records.
#
# Three replicas of an application that calls
# embed({ peers: process.env.LOCKD_PEERS, secret: process.env.LOCKD_SECRET, minVoters: 3 }).
# examples/web-shop/server.ts is such an application. Copy this file to compose.yaml, and put in your image.
#
# First:      echo "LOCKD_SECRET=$(openssl rand -hex 32)" >> .env
# Deploy:     docker compose up -d
# Then, once: docker compose exec shop-1 node_modules/.bin/lockd init
#
# `init` waits 10 s for the replicas to start. If they take longer, repeat it.
# One-off scripts must call `connect`. With `embed`, `docker compose run` gets no locks.
#
# A deploy stops all replicas together, so only the volumes keep the cluster. `docker compose down -v` deletes it.
# No locks are granted until the replicas are back.
name: shop

# If the image does not run as root, it must contain a directory /state that belongs to its user.
x-replica: &replica
  image: shop:1.0.0
  # SIGTERM must reach Node.js. A shell or `npm start` may not pass it on.
  command: [node, server.ts]
  restart: unless-stopped
  # The handlers of docs/guides/shutdown.md take up to 15 s, and NestJS needs 30 s.
  stop_grace_period: 30s
  environment:
    LOCKD_PEERS: shop-1,shop-2,shop-3
    LOCKD_SECRET: ${LOCKD_SECRET:?generate one with openssl rand -hex 32}
    # The default `dataDir` is below this directory.
    XDG_STATE_HOME: /state

# Each replica is a service, because `deploy.replicas` would give all of them the same volume.
services:
  shop-1:
    <<: *replica
    ports: ["127.0.0.1:3001:3000"]
    volumes: ["shop-1:/state"]
  shop-2:
    <<: *replica
    ports: ["127.0.0.1:3002:3000"]
    volumes: ["shop-2:/state"]
  shop-3:
    <<: *replica
    ports: ["127.0.0.1:3003:3000"]
    volumes: ["shop-3:/state"]

volumes:
  shop-1:
  shop-2:
  shop-3:
