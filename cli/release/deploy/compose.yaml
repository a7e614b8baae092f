# A committee of four members on one machine. Run project.sh and found.sh once before the first start, as
# docs/compose.md describes.
#
# The project has no fixed name, so Compose names it after this directory, and a copy gets other volumes. Until 0.9.0,
# the name was always synod. Without this required variable, such a deployment would seem to have lost its volumes.
x-directory: ${SYNOD_DIRECTORY:?run './project.sh new' for a new deployment, or './project.sh keep synod' to keep the volumes of a deployment from 0.9.0 or earlier}

x-member: &member
  image: ${SYNOD_IMAGE:-synod}
  entrypoint: [sh]
  command: [-c, sh /scripts/restore-keys.sh /run/secrets/keys.tar.gz && exec sh /scripts/start.sh]
  environment:
    SYNOD_HOME: /tmp/home
    SYNOD_PASSWORD_FILE: /run/secrets/password
    SYNOD_MEMBER_PASSWORD_FILE: /run/secrets/password
    SYNOD_RPC_LISTEN: 0.0.0.0:8545
    SYNOD_WEB_LISTEN: 0.0.0.0:9100
    SYNOD_RPC_HOSTS: synod-0,synod-1,synod-2,synod-3
  user: "1000:1000"
  read_only: true
  tmpfs: [/tmp]
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  # The worst block under the default rules needs 3.1 GiB; see "Memory" in docs/sizing.md.
  mem_limit: 4g
  restart: unless-stopped
  logging:
    driver: json-file
    options:
      max-size: 10m
      max-file: "5"
  healthcheck:
    # The plain probe would also pass on a member that has lost its vote journal.
    test: [CMD, synod, node, --config, /data/node/node.toml, --probe, voting]
    interval: 5s
    timeout: 5s
    start_period: 2m

services:
  synod-0:
    <<: *member
    ports:
      - 127.0.0.1:8545:8545
      - 127.0.0.1:9100:9100
    volumes:
      - data-0:/data
      - ./scripts:/scripts:ro
    secrets:
      - password
      - source: keys-0
        target: /run/secrets/keys.tar.gz

  synod-1:
    <<: *member
    ports:
      - 127.0.0.1:8546:8545
      - 127.0.0.1:9101:9100
    volumes:
      - data-1:/data
      - ./scripts:/scripts:ro
    secrets:
      - password
      - source: keys-1
        target: /run/secrets/keys.tar.gz

  synod-2:
    <<: *member
    ports:
      - 127.0.0.1:8547:8545
      - 127.0.0.1:9102:9100
    volumes:
      - data-2:/data
      - ./scripts:/scripts:ro
    secrets:
      - password
      - source: keys-2
        target: /run/secrets/keys.tar.gz

  synod-3:
    <<: *member
    ports:
      - 127.0.0.1:8548:8545
      - 127.0.0.1:9103:9100
    volumes:
      - data-3:/data
      - ./scripts:/scripts:ro
    secrets:
      - password
      - source: keys-3
        target: /run/secrets/keys.tar.gz

# Compose never creates or deletes an external volume. project.sh does both, and only from the directory that owns it.
volumes:
  data-0:
    name: ${COMPOSE_PROJECT_NAME}_data-0
    external: true
  data-1:
    name: ${COMPOSE_PROJECT_NAME}_data-1
    external: true
  data-2:
    name: ${COMPOSE_PROJECT_NAME}_data-2
    external: true
  data-3:
    name: ${COMPOSE_PROJECT_NAME}_data-3
    external: true

secrets:
  password:
    file: secrets/password
  keys-0:
    file: secrets/keys/synod-0.tar.gz
  keys-1:
    file: secrets/keys/synod-1.tar.gz
  keys-2:
    file: secrets/keys/synod-2.tar.gz
  keys-3:
    file: secrets/keys/synod-3.tar.gz
