# Three nodes on one machine, for evaluation. docs/operate/deployment.md shows how to create ./secrets.
name: admit

x-node: &node
  build: {context: ../.., dockerfile: deploy/Dockerfile}
  # Secrets keep their owner from the host. The image's group can write to the data volume.
  user: "${ADMIT_UID:?set it to the owner of ./secrets, as printed by id -u}:65532"
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  restart: unless-stopped
  stop_grace_period: 30s
  healthcheck:
    test: [CMD, admitctl, cluster, status, --ca-cert=/run/secrets/ca.crt, --token-file=/run/secrets/ops.token]
    interval: 5s
    start_period: 1m

x-settings: &settings
  ADMIT_DATA: /var/lib/admit/data
  ADMIT_BACKUP_DIR: /var/lib/admit/backups
  ADMIT_GRPC_ADDR: 0.0.0.0:7420
  ADMIT_PEER_ADDR: 0.0.0.0:7421
  ADMIT_HTTP_ADDR: 0.0.0.0:7422
  ADMIT_JOIN: node-1:7421,node-2:7421,node-3:7421
  ADMIT_BOOTSTRAP_EXPECT: "3"
  ADMIT_PEER_CA: /run/secrets/ca.crt
  ADMIT_PEER_CERT: /run/secrets/node.crt
  ADMIT_PEER_KEY: /run/secrets/node.key
  ADMIT_TLS_CERT: /run/secrets/node.crt
  ADMIT_TLS_KEY: /run/secrets/node.key
  ADMIT_TOKENS_FILE: /run/secrets/tokens
  ADMIT_HOLD_FEATURE_LEVEL: ${ADMIT_HOLD_FEATURE_LEVEL:-false}

services:
  node-1:
    <<: *node
    environment:
      <<: *settings
      ADMIT_GRPC_ADVERTISE: node-1:7420
      ADMIT_PEER_ADVERTISE: node-1:7421
    ports: ["127.0.0.1:7420:7420", "127.0.0.1:7422:7422"]
    volumes: ["node-1:/var/lib/admit"]
    secrets: [ca.crt, tokens, ops.token, {source: node-1.crt, target: node.crt}, {source: node-1.key, target: node.key}]
  node-2:
    <<: *node
    environment:
      <<: *settings
      ADMIT_GRPC_ADVERTISE: node-2:7420
      ADMIT_PEER_ADVERTISE: node-2:7421
    ports: ["127.0.0.1:7430:7420", "127.0.0.1:7432:7422"]
    volumes: ["node-2:/var/lib/admit"]
    secrets: [ca.crt, tokens, ops.token, {source: node-2.crt, target: node.crt}, {source: node-2.key, target: node.key}]
  node-3:
    <<: *node
    environment:
      <<: *settings
      ADMIT_GRPC_ADVERTISE: node-3:7420
      ADMIT_PEER_ADVERTISE: node-3:7421
    ports: ["127.0.0.1:7440:7420", "127.0.0.1:7442:7422"]
    volumes: ["node-3:/var/lib/admit"]
    secrets: [ca.crt, tokens, ops.token, {source: node-3.crt, target: node.crt}, {source: node-3.key, target: node.key}]

volumes:
  node-1:
  node-2:
  node-3:

secrets:
  ca.crt: {file: secrets/ca.crt}
  tokens: {file: secrets/tokens}
  ops.token: {file: secrets/ops.token}
  node-1.crt: {file: secrets/node-1.crt}
  node-1.key: {file: secrets/node-1.key}
  node-2.crt: {file: secrets/node-2.crt}
  node-2.key: {file: secrets/node-2.key}
  node-3.crt: {file: secrets/node-3.crt}
  node-3.key: {file: secrets/node-3.key}
