# Five agents, each with its own volume and address. Run them with scripts/testbed.
# Their HTTP APIs are on host ports 19099 to 19103. Needs Compose 1.29 or newer.
#
#   --profile daemons      adds a second cluster of three agents with kubo and ipfs-cluster
#   --profile monitoring   adds Prometheus and Grafana
x-agent: &agent
  image: bellwether:testbed
  depends_on:
    tokens:
      condition: service_completed_successfully
  stop_grace_period: 20s
  restart: on-failure
  # The first start joins with this node's token. Later starts use its certificate.
  # A node with a NOTICE prints it once the cluster is up, below the others' first log lines.
  entrypoint: [sh, -ec]
  command:
    - |
      test -f /data/certificate.jwt || bellwether join "$$(cat /keys/$$NODE.token)" --no-start
      if [ -n "$$NOTICE" ]; then
        (until bellwether leader >/dev/null 2>&1; do sleep 1; done; sleep 5; printf '\n%s\n' "$$NOTICE") &
      fi
      exec bellwether agent --http-host 0.0.0.0 --config /opt/bellwether/config/$${CONFIG:-testbed.yaml}

# Runs once: creates a join token on the master at $MASTER for each NAME:ROLE in $NODES.
x-tokens: &tokens
  entrypoint: [sh, -ec]
  command:
    - |
      umask 077
      for node in $$NODES; do
        name=$${node%:*}
        until test -s /keys/$$name.token; do
          if bellwether token create --role $${node#*:} --name $$name --token-file /data/http.token \
            --url $$MASTER > /keys/$$name.tmp
          then mv /keys/$$name.tmp /keys/$$name.token
          else sleep 0.5
          fi
        done
      done
  networks: { mesh: {} }

x-kubo: &kubo
  <<: *agent
  profiles: [daemons]
  image: bellwether:testbed-daemons
  # Collects the orphaned processes of daemons.
  init: true
  depends_on:
    kubo-tokens:
      condition: service_completed_successfully

services:
  # Runs once: creates the cluster in the first master's data folder.
  init:
    image: bellwether:testbed
    build:
      context: .
      target: agent
      args:
        BUILD_IMAGE: ${BUILD_IMAGE:-node:26-bookworm-slim}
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

  tokens:
    <<: *tokens
    image: bellwether:testbed
    depends_on:
      master-1:
        condition: service_started
    environment:
      MASTER: http://172.30.99.11:9099
      NODES: master-2:master worker-1:worker worker-2:worker leecher-1:leecher
    volumes: ["master-1:/data:ro", "keys:/keys"]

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
    environment:
      NODE: leecher-1
      NOTICE: |
        Dashboard: http://127.0.0.1:19099/
        Its token: docker compose exec master-1 cat /data/http.token
    volumes: ["leecher-1:/data", "keys:/keys:ro"]
    ports: ["127.0.0.1:19103:9099"]
    networks: { mesh: { ipv4_address: 172.30.99.15 } }

  # The profile daemons: two masters with ipfs-cluster-service, and a worker with a follower.
  kubo-init:
    profiles: [daemons]
    image: bellwether:testbed-daemons
    build:
      context: .
      target: daemons
      args:
        BUILD_IMAGE: ${BUILD_IMAGE:-node:26-bookworm-slim}
        BASE_IMAGE: ${BASE_IMAGE:-debian:bookworm-slim}
        DAEMONS: "yes"
    entrypoint: [sh, -ec]
    command: ["test -f /data/certificate.jwt || bellwether init --name kubo-1"]
    volumes: ["kubo-1:/data"]
    network_mode: none

  kubo-1:
    <<: *kubo
    depends_on:
      kubo-init:
        condition: service_completed_successfully
    environment: { NODE: kubo-1, CONFIG: testbed-daemons.yaml }
    volumes: ["kubo-1:/data"]
    ports: ["127.0.0.1:19104:9099"]
    networks: { mesh: { ipv4_address: 172.30.99.21 } }

  kubo-tokens:
    <<: *tokens
    profiles: [daemons]
    image: bellwether:testbed-daemons
    depends_on:
      kubo-1:
        condition: service_started
    environment:
      MASTER: http://172.30.99.21:9099
      NODES: kubo-2:master kubo-3:worker
    volumes: ["kubo-1:/data:ro", "kubo-keys:/keys"]

  kubo-2:
    <<: *kubo
    environment: { NODE: kubo-2, CONFIG: testbed-daemons.yaml }
    volumes: ["kubo-2:/data", "kubo-keys:/keys:ro"]
    ports: ["127.0.0.1:19105:9099"]
    networks: { mesh: { ipv4_address: 172.30.99.22 } }

  kubo-3:
    <<: *kubo
    environment:
      NODE: kubo-3
      CONFIG: testbed-daemons.yaml
      NOTICE: |
        Dashboard of the cluster with kubo: http://127.0.0.1:19104/
        Its token: docker compose exec kubo-1 cat /data/http.token
    volumes: ["kubo-3:/data", "kubo-keys:/keys:ro"]
    ports: ["127.0.0.1:19106:9099"]
    networks: { mesh: { ipv4_address: 172.30.99.23 } }

  prometheus:
    profiles: [monitoring]
    image: ${PROMETHEUS_IMAGE:-prom/prometheus:v3.5.0}
    restart: on-failure
    command: [--config.file=/etc/prometheus/testbed.yml, --storage.tsdb.path=/prometheus]
    volumes: ["./config/prometheus:/etc/prometheus:ro", "prometheus:/prometheus"]
    ports: ["127.0.0.1:19090:9090"]
    networks: { mesh: { ipv4_address: 172.30.99.31 } }

  grafana:
    profiles: [monitoring]
    image: ${GRAFANA_IMAGE:-grafana/grafana:12.1.0}
    depends_on: [prometheus]
    restart: on-failure
    environment:
      GF_AUTH_ANONYMOUS_ENABLED: "true"
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /etc/grafana/dashboards/bellwether.json
    volumes:
      - ./config/grafana/datasource.yml:/etc/grafana/provisioning/datasources/bellwether.yml:ro
      - ./config/grafana/provider.yml:/etc/grafana/provisioning/dashboards/bellwether.yml:ro
      - ./config/grafana/bellwether.json:/etc/grafana/dashboards/bellwether.json:ro
      - grafana:/var/lib/grafana
    ports: ["127.0.0.1:13000:3000"]
    networks: { mesh: { ipv4_address: 172.30.99.32 } }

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
  kubo-keys:
  kubo-1:
  kubo-2:
  kubo-3:
  prometheus:
  grafana:
