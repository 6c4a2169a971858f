# A lockd node. Build it from the root of the repository: docker build -f deploy/Dockerfile -t lockd:1.0.0-rc.4 .
FROM node:26-bookworm-slim AS build
WORKDIR /source
COPY . .
RUN node scripts/prepare.ts && node deploy/image.mjs /image

FROM node:26-bookworm-slim
COPY --from=build /image /opt/lockd
RUN ln -s /opt/lockd/bin/lockd.js /usr/local/bin/lockd && install -d -o node -g node /data
USER node
ENV NODE_ENV=production LOCKD_DATA_DIR=/data
VOLUME /data
EXPOSE 7101 7201
# Without TLS on the client port. With it, give a check of your own.
HEALTHCHECK --interval=10s --timeout=5s --start-period=60s \
  CMD ["node", "-e", "fetch('http://127.0.0.1:7101/livez').then(({ ok }) => process.exit(ok ? 0 : 1), () => process.exit(1))"]
ENTRYPOINT ["lockd"]
CMD ["start"]
