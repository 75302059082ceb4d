# An image with mqnamesrv, mqbroker and mqadmin. In a clone:
#   docker build -f deploy/docker/Dockerfile -t ringledger:0.8.0-dev .
FROM node:26.15.1-slim AS build
WORKDIR /src
COPY . .
RUN npm run pack:all -- /packages

FROM node:26.15.1-slim
COPY --from=build /packages/ringledger-[0-9]*.tgz /tmp/ringledger.tgz
RUN npm install --global /tmp/ringledger.tgz \
  && npm cache clean --force \
  && rm /tmp/ringledger.tgz \
  && install --directory --owner=node /data
# A server without users would listen where no published port leads, so it fails instead.
ENV RINGLEDGER_CONTAINER=true
USER node
VOLUME /data
# Name server, console, group address, clients, replication, Prometheus and probes.
EXPOSE 9876 9877 10901 10911 40911 5557
CMD ["mqbroker", "storePathRootDir=/data"]
