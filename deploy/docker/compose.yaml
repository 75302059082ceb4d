# A name server and a broker group of three replicas, for development. HOST_IP is the address at which clients
# and containers reach this machine, not 127.0.0.1:
#   HOST_IP=192.168.1.10 docker compose --env-file ~/ringledger.env -f deploy/docker/compose.yaml up
# That file has ADMIN_SECRET and NODE_SECRET (docs/operate/containers.md). Clients use the name server $HOST_IP:9876 and a
# user's keys. A Prometheus in this file finds metrics at broker-0:5557, broker-1:5557 and broker-2:5557, with the
# token in METRICS_TOKEN. WITNESS=n2 makes broker-2 a witness.
name: ringledger

# A file, because every user of the machine can read command lines.
configs:
  users:
    content: |
      authenticationEnabled=true
      initAuthenticationUser={"username":"admin","password":"${ADMIN_SECRET:?is the secret key of the user admin}"}
      innerClientAuthenticationCredentials={"accessKey":"node","secretKey":"${NODE_SECRET:?is the secret key of the brokers}"}

x-broker: &broker
  image: ringledger:0.8.0-dev
  restart: on-failure
  # 15 s, and stopGraceMs.
  stop_grace_period: 60s
  depends_on: [namesrv]
  configs: [users]
  environment: ["RINGLEDGER_METRICS_TOKEN=${METRICS_TOKEN:-}"]
  healthcheck:
    test:
      [
        "CMD",
        "node",
        "-e",
        "fetch('http://127.0.0.1:5557/-/ready').then((r) => process.exit(r.ok ? 0 : 1))",
      ]
    start_period: 60s

services:
  namesrv:
    build: { context: ../.., dockerfile: deploy/docker/Dockerfile }
    image: ringledger:0.8.0-dev
    command: [mqnamesrv, -c, /users, kvConfigPath=/data/kvConfig.json]
    configs: [users]
    restart: on-failure
    ports: ["9876:9876"]
    volumes: ["namesrv:/data"]

  # The group address: routes name it as the master, and it always reaches the leader.
  group:
    image: haproxy:3.0-alpine
    restart: on-failure
    environment: ["WITNESS=${WITNESS:-none}"]
    ports: ["10901:10901"]
    volumes: ["./haproxy.cfg:/usr/local/etc/haproxy/haproxy.cfg:ro"]

  broker-0:
    <<: *broker
    command: >-
      mqbroker
      -c /users
      authorizationEnabled=true
      brokerName=broker-a
      "dLegerPeers=n0-broker-0:40911;n1-broker-1:40911;n2-broker-2:40911"
      ${WITNESS:+dLegerWitnesses=$WITNESS}
      foundingWaitMs=-1
      dLegerSelfId=n0
      brokerIP1=${HOST_IP:?is the address of this machine}
      listenPort=10911
      groupAddress=${HOST_IP}:10901
      groupListenPort=10901
      namesrvAddr=namesrv:9876
      storePathRootDir=/data
      metricsPromExporterHost=0.0.0.0
    ports: ["10911:10911"]
    volumes: ["broker-0:/data"]

  broker-1:
    <<: *broker
    command: >-
      mqbroker
      -c /users
      authorizationEnabled=true
      brokerName=broker-a
      "dLegerPeers=n0-broker-0:40911;n1-broker-1:40911;n2-broker-2:40911"
      ${WITNESS:+dLegerWitnesses=$WITNESS}
      foundingWaitMs=-1
      dLegerSelfId=n1
      brokerIP1=${HOST_IP:?is the address of this machine}
      listenPort=10921
      groupAddress=${HOST_IP}:10901
      groupListenPort=10901
      namesrvAddr=namesrv:9876
      storePathRootDir=/data
      metricsPromExporterHost=0.0.0.0
    ports: ["10921:10921"]
    volumes: ["broker-1:/data"]

  broker-2:
    <<: *broker
    command: >-
      mqbroker
      -c /users
      authorizationEnabled=true
      brokerName=broker-a
      "dLegerPeers=n0-broker-0:40911;n1-broker-1:40911;n2-broker-2:40911"
      ${WITNESS:+dLegerWitnesses=$WITNESS}
      foundingWaitMs=-1
      dLegerSelfId=n2
      brokerIP1=${HOST_IP:?is the address of this machine}
      listenPort=10931
      groupAddress=${HOST_IP}:10901
      groupListenPort=10901
      namesrvAddr=namesrv:9876
      storePathRootDir=/data
      metricsPromExporterHost=0.0.0.0
    ports: ["10931:10931"]
    volumes: ["broker-2:/data"]

volumes:
  namesrv:
  broker-0:
  broker-1:
  broker-2:
