# Bellwether agent settings with their defaults; the commented daemon sections are examples.
# Environment variables (BELLWETHER_HTTP_PORT, ...) and flags override this file.
# See docs/configuration.md and docs/fleet.md.

# role: worker            # master, worker, leecher or witness; must match the certificate
# nodeId: host-name       # node name; default: from the certificate
# zone: default           # failure zone; default: from the certificate
# tags: {disk: ssd}       # what pins' rules can select this node by
# data: ~/.bellwether     # data folder, absolute or relative

httpHost: 127.0.0.1
httpPort: 9099
httpHosts: [] # extra names allowed in the Host header
openProbes: false # true: /livez, /readyz, /leader and /metrics need no token
readToken: content # always: the status needs a token too; auto: local programs read everything
consistency: linearizable # local: reads need no leader, and may miss acknowledged writes
http:
  # tls: # the HTTP, MCP, S3 and clusterApi ports then speak only TLS; reloaded on change
  #   certFile: /etc/bellwether/tls/fullchain.pem
  #   keyFile: /etc/bellwether/tls/privkey.pem

meshHost: '::' # all addresses of IPv4 and IPv6; 0.0.0.0: only IPv4
meshPort: 4101 # 0: any free port
dialOutOnly: false # leechers only: accept no mesh connections
announce: [] # multiaddrs to publish instead of the listening ones (NAT); also set content.port
peers: [] # other members: 10.0.0.5:4101 or /ip4/10.0.0.5/tcp/4101
mdns: false # true on all members: discovery on one LAN (UDP 5353)
# networkKeyFile: /etc/bellwether/network.key   # default: in the data folder; setting it prevents rotation
startCluster: false # true: run init first (needs a master, an empty folder and no peers)

rank: 0 # priority within a role, 0 to 999; the highest leads
workersMayLead: true
logLevel: info # trace, debug, info, warn, error or silent

timing:
  preset: lan # lan or wan; use the same on all nodes
  # These keys override the preset. The values shown are those of lan.
  # heartbeatMs: 100
  # leaseMs: 500 # at least heartbeatMs x 3
  # electionMsMin: 560 # at least leaseMs x 1.11
  # electionMsMax: 630
  # patienceMs: 300 # how long a candidate waits for a higher rank
  # holdMs: 10000 # how long a higher rank must be stable to take over
  # takeoverCooldownMs: 30000
  # voterGraceMs: 60000 # delay before a standby replaces a dead voter
  # repairGraceMs: 600000 # delay before a dead node's copies are replaced

# Cluster-wide: prefer `bellwether config set`, which a value here overrides on this node.
replication:
  # min: 2 # copies of a new pin that names none
  # max: 3
  # repairBytesPerSecond: 100MiB # rate limit for all repairs together
  # rebalance: true # moves copies from fuller nodes to emptier ones

content:
  engine: embedded # where copies are stored: embedded, kubo or ipfs-cluster (docs/kubo.md)
  gateways: [] # trustless gateways that pins may fetch from, such as https://gateway.example
  storeBytesMax: null # most bytes of blocks on this node; null: the whole disk
  reserveBytes: 268435456 # disk space that content leaves free; more if the catalog exceeds 96 MiB
  scrubPeriodMs: 604800000 # every stored copy is read and hashed again within this time
  # sendBytesPerSecond: 0 # cluster-wide; limits the blocks to other zones; 0: no limit
  port: 0 # port for block transfers; 0: any free port; set it behind a firewall or NAT

index:
  enabled: true # false: this node neither indexes nor searches, and what it adds is not indexed
  serve: true # false: keep no search index here, and pass queries to a member that does
  engine: embedded # or opensearch, for an index that outgrows one machine; the same on all nodes
  opensearch:
    url: null # such as https://search.example.org:9200
    username: null # for a Basic login
    passwordFile: null # file with that user's password
    caFile: null # PEM certificates to trust in place of the default ones
    prefix: bellwether # the start of the index's name
    shards: 2 # of a new index
    replicas: 1 # of each shard of a new index
  embedder: local # local, none, or the URL of an OpenAI-compatible API
  model: null # the model's name at that API or in modelDir; null: Xenova/all-MiniLM-L6-v2
  queryPrefix: '' # what the model expects before a query, such as 'search_query:'
  documentPrefix: '' # and before the text of a file, such as 'search_document:'
  modelDir: null # folder with the model; null: download it when first needed
  registry: null # npm registry for the model's runtime, if that is missing; null: npm's own
  apiKeyFile: null # file with the API's bearer token; without it, a user in the URL is a Basic login
  fileBytesMax: 33554432 # the text of a larger file is not indexed; at most 128 MiB

mcp:
  enabled: true # masters and workers serve the Model Context Protocol at /mcp
  port: 9998 # or the next free one

# clusterApi: # off by default; with the access rules and TLS of the HTTP port
#   port: 9094 # ipfs-cluster's REST API
#   proxyPort: 9095 # kubo's RPC

s3:
  port: null # for clients of S3, with the address and TLS of the HTTP port; null: off

gateway:
  port: null # of the public gateway, which serves only what is marked --public; null: off
  host: 0.0.0.0
  tls: null # {certFile, keyFile}; reloaded on change; the port then speaks only TLS, with HTTP/2 and 1.1
  domain: null # NAME.DOMAIN and CID.ipfs.DOMAIN get an origin of their own
  # Links take the scheme and port of url, and without a domain its host too.
  # url: https://pages.example.org # where visitors reach it; default: that of its port
  proxies: [] # addresses or networks whose X-Forwarded headers are believed
  requestsPerVisitor: 16 # more wait for their turn
  accessLog: null # a file that gets one line of JSON for each request

# See docs/ipfs-network.md.
ipfsNetwork:
  announce: false # tell the DHT that gateway.url, which must be https, has what is public
  fetch: false # pins by CID and followed names may ask the network
  # bootstrap: [/dns4/dht.example.org/tcp/4001/p2p/12D3KooW...] # up to 64; default: those of kubo
  routers: [] # servers of /routing/v1 that searches ask too, such as https://cid.contact
  allowPrivateAddresses: false # dial peers and providers at private addresses too

log:
  keepEntries: 10000      # entries kept for lagging members; older state comes as a snapshot
  cutEntries: 20000       # most applied entries between log compactions

# See docs/alerts.md. Give each receiver to at least two masters or workers.
alerts:
  receivers: []
  # receivers:
  #   - { type: webhook, url: "https://ops.example/hook", name: ops, secretFile: /etc/bellwether/hook.token }
  #   - { type: slack, url: "https://hooks.slack.com/services/...", severity: critical }
  #   - { type: alertmanager, url: "http://alertmanager.example:9093" }
  #   - { type: email, url: "smtp://mail.example:587", from: bellwether@example.org, to: [ops@example.org] }
  # rules: # cluster-wide, like replication
  #   no-leader: { enabled: true, severity: critical, forMs: 10s }
  #   member-failed: { severity: critical, forMs: 30s }
  #   no-failure-tolerance: { severity: warning, forMs: 2m, threshold: 1 } # voters
  #   under-replicated: { severity: warning, forMs: 15m, threshold: 0 } # pins
  #   disk: { severity: warning, forMs: 1m, threshold: 90 } # percent
  #   memory: { severity: warning, forMs: 5m, threshold: 90 } # percent
  #   cpu: { severity: warning, forMs: 15m, threshold: 90 } # percent
  #   daemon-down: { severity: critical, forMs: 30s }
  #   lotus-behind: { severity: warning, forMs: 10m, threshold: 10 } # epochs
  #   follower-out-of-sync: { severity: warning, forMs: 10m, threshold: 0 } # pins
  #   certificate-expiring: { severity: warning, forMs: 5m, threshold: 14 } # days
  #   ipns-expiring: { severity: warning, forMs: 10m, threshold: 3 } # days
  #   backup-stale: { severity: warning, forMs: 0, threshold: 36 } # hours
  #   storage-damage: { severity: critical, forMs: 0, threshold: 0 } # repairs in an hour

history:
  storeBytesMax: 67108864 # disk space for 90 days of figures; at least 4 MiB

tracing:
  endpoint: null # an OTLP/HTTP collector, such as http://127.0.0.1:4318; null: no traces
  sampleRatio: 1 # share of traces that are recorded

# For `bellwether update`; see docs/upgrade.md. There is no default source.
update:
  # source: { git: https://git.example.org/bellwether.git, ref: stable } # a branch, tag or commit
  # source: { file: https://example.org/bellwether-0.8.0.tgz, sha256: HEX } # a URL or a path
  readyMs: 120000 # how long a new release may take to become ready
  settleMs: 10000 # how long it must then stay ready
  allowDowntime: false # true: update a cluster of two voters, which accepts no writes meanwhile

# Daemons on this machine. All are off by default.
daemons:
  coolDownMs: 300000 # minimum time between two automatic restarts
  unresponsiveMs: 10000 # silence that counts as a failure (at least 15 s for ipfs-cluster, 5 min for lotus)
  checkMs: 1000 # interval between probes
  # ipfs:
  #   mode: managed # managed: the agent runs it; external: the agent only probes it; off
  #   binary: /usr/local/bin/ipfs   # default: the install folder, then PATH
  #   folder: /var/lib/ipfs         # default: <data>/daemons/ipfs/home
  #   ports: { swarm: 4001 }        # a busy port is replaced by the next free one
  #   auth: none # opens the ports rpc (5001) and gateway (8080) to every local user
  #   network: public # consents to copies in a public kubo; local: restricted to this machine
  #   privateNetwork: true # connect only to daemons with the cluster's network key, until set to false
  #                        # default: true for a kubo of the agent's that gets content
  #   storageMax: 100000000000      # repository limit in bytes; default: the disk's size
  #   limits: { memoryBytes: 2000000000, files: 8192, cpus: 2 }
  #   autoHeal: true
  #   settings: { Swarm.ConnMgr.HighWater: 200 } # kubo's settings, dotted or nested; they override the agent's
  # ipfs_cluster_service: # the agents supply its secret, peers and trusted peers
  #   mode: by-role # managed if this node may lead, otherwise off
  #   takeOver: false # true: reconfigure a folder that you made; it then leaves its own cluster
  #   ports: { api: 9094, cluster: 9096, pinning: 9093 } # with auth: none also proxy: 9095
  #   settings: { CLUSTER_STATELESS_CONCURRENTPINS: "20" } # CLUSTER_... variables; they override the agent's
  # ipfs_cluster_follow:
  #   mode: by-role # managed if this node may not lead and is not a witness, otherwise off
  #   ports: { api: 9097, cluster: 9196 }
  #   follow: # needs mode managed: follow another cluster instead of the agents' own
  #     clusterName: theirs
  #     initUrl: https://cluster.example.org/service.json # or use bootstrapPeers alone
  #     bootstrapPeers: [ "10.0.0.7:9096" ] # multiaddr or host:port; /p2p/PEERID is optional
  #     secretFile: /etc/theirs.secret      # 64 hex digits; only without initUrl
  # lotus: # Lotus or Forest; see docs/filecoin.md
  #   mode: managed
  #   snapshot: /srv/snapshots/latest.car.zst # path or URL, imported once; without it Forest downloads one
  #   ports: { rpc: 1234, p2p: 1347, health: 2346, metrics: 6116 }
  #   settings: { lite: false } # flags without their dashes, and variables in capitals
  # ipfs:
  #   mode: external
  #   url: https://kubo.example:5001
  #   auth: { type: bearer, file: /etc/bellwether/kubo.token } # or type basic, with user:password in the file
  #   tls: { caFile: /etc/bellwether/kubo-ca.pem, serverName: kubo.internal }
