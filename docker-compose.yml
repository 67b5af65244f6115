# Five agents, each with its own volume and address. Run them with scripts/testbed.
# Their HTTP APIs are on host ports 19099 to 19103. Needs Compose 1.29 or newer.
x-agent: &agent
  image: bellwether:testbed
  depends_on:
    tokens:
      condition: service_completed_successfully
  stop_grace_period: 20s
  restart: on-failure
  # The first start joins with this node's token. Later starts use its certificate.
  entrypoint: [sh, -ec]
  command:
    - |
      test -f /data/certificate.jwt || bellwether join "$$(cat /keys/$$NODE.token)" --no-start
      exec bellwether agent --http-host 0.0.0.0 --config /opt/bellwether/config/testbed.yaml

services:
  # Runs once: creates the cluster in the first master's data folder.
  init:
    image: bellwether:testbed
    build:
      context: .
      args:
        BUILD_IMAGE: ${BUILD_IMAGE:-node:24-bookworm-slim}
        BASE_IMAGE: ${BASE_IMAGE:-debian:bookworm-slim}
    entrypoint: [sh, -ec]
    command: ["test -f /data/certificate.jwt || bellwether init --name master-1"]
    volumes: ["master-1:/data"]
    network_mode: none

  master-1:
    image: bellwether:testbed
    depends_on:
      init:
        condition: service_completed_successfully
    stop_grace_period: 20s
    restart: on-failure
    command: [agent, --http-host, 0.0.0.0, --config, /opt/bellwether/config/testbed.yaml]
    volumes: ["master-1:/data"]
    ports: ["127.0.0.1:19099:9099"]
    networks: { mesh: { ipv4_address: 172.30.99.11 } }

  # Runs once: creates a join token for each other node.
  tokens:
    image: bellwether:testbed
    depends_on:
      master-1:
        condition: service_started
    entrypoint: [sh, -ec]
    command:
      - |
        umask 077
        for name in master-2 worker-1 worker-2 leecher-1; do
          until test -s /keys/$$name.token; do
            if bellwether token create --role $${name%-*} --name $$name --token-file /data/http.token \
              --url http://172.30.99.11:9099 > /keys/$$name.tmp
            then mv /keys/$$name.tmp /keys/$$name.token
            else sleep 0.5
            fi
          done
        done
    volumes: ["master-1:/data:ro", "keys:/keys"]
    networks: { mesh: {} }

  master-2:
    <<: *agent
    environment: { NODE: master-2 }
    volumes: ["master-2:/data", "keys:/keys:ro"]
    ports: ["127.0.0.1:19100:9099"]
    networks: { mesh: { ipv4_address: 172.30.99.12 } }

  worker-1:
    <<: *agent
    environment: { NODE: worker-1 }
    volumes: ["worker-1:/data", "keys:/keys:ro"]
    ports: ["127.0.0.1:19101:9099"]
    networks: { mesh: { ipv4_address: 172.30.99.13 } }

  worker-2:
    <<: *agent
    environment: { NODE: worker-2 }
    volumes: ["worker-2:/data", "keys:/keys:ro"]
    ports: ["127.0.0.1:19102:9099"]
    networks: { mesh: { ipv4_address: 172.30.99.14 } }

  leecher-1:
    <<: *agent
    environment: { NODE: leecher-1 }
    volumes: ["leecher-1:/data", "keys:/keys:ro"]
    ports: ["127.0.0.1:19103:9099"]
    networks: { mesh: { ipv4_address: 172.30.99.15 } }

networks:
  mesh:
    ipam:
      config: [{ subnet: 172.30.99.0/24 }]

volumes:
  keys:
  master-1:
  master-2:
  worker-1:
  worker-2:
  leecher-1:
