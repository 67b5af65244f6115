/** Lists every setting of a node with its value, unit, source and meaning. Secrets are masked. */
import { mask } from '#base/secrets.ts';
import type { Answer } from '#base/wire/answers/answer.ts';
import { ruleDefinitions, ruleNames } from '#base/wire/fleet/alert-rules.ts';
import { leavesOf, unitOf } from './as-typed.ts';
import { type ClusterValues, clusterWideKeys } from './cluster-settings.ts';
import { masked } from './masked.ts';
import type { Config } from './schema.ts';

export type Setting = Omit<Answer<'Setting'>, 'value'> & { readonly value: unknown };

const descriptions: Readonly<Record<string, string>> = {
  role: 'master, worker, witness or leecher',
  nodeId: 'Name of this node',
  zone: 'Failure zone, used to spread copies',
  data: 'Data folder',
  httpHost: 'Address of the HTTP API',
  httpPort: 'Port of the HTTP API',
  httpHosts: 'Extra names allowed in the Host header',
  openProbes: 'Probes and metrics need no token',
  readToken: 'Which reads need a token: content, auto, always or beyond-loopback',
  consistency: 'With local, reads need no leader and may be old',
  'http.tls': 'TLS for the HTTP and MCP ports',
  'http.tls.certFile': 'TLS certificate of the HTTP and MCP ports, with its chain',
  'http.tls.keyFile': 'Private key of the TLS certificate',
  meshHost: 'Address of the mesh',
  meshPort: 'Port of the mesh; 0 picks a free one',
  announce: 'Multiaddrs to publish instead of the listening addresses',
  dialOutOnly: 'Accept no mesh connections',
  peers: 'Addresses of other members',
  mdns: 'Discovery by multicast DNS',
  logLevel: 'Lowest level that is logged',
  startCluster: 'Create a cluster if the data folder is empty',
  networkKeyFile: 'File with the network key',
  rank: 'Priority within a role; the highest leads',
  workersMayLead: 'Workers may lead when no master can',
  'timing.heartbeatMs': "Interval between the leader's heartbeats",
  'timing.leaseMs': "Length of the leader's lease",
  'timing.electionMsMin': 'Shortest election timeout',
  'timing.electionMsMax': 'Longest election timeout',
  'timing.patienceMs': 'How long a candidate waits for a higher rank',
  'timing.holdMs': 'How long a higher rank must be stable to take over',
  'timing.takeoverCooldownMs': 'Pause between take-overs',
  'timing.voterGraceMs': 'Delay before a standby replaces a dead voter',
  'timing.repairGraceMs': "Delay before a dead node's copies are replaced",
  'replication.min': 'Fewest copies of a new pin that names no minimum',
  'replication.max': 'Most copies of a new pin that names no maximum',
  'replication.repairBytesPerSecond': 'Rate limit for all repairs together',
  'replication.rebalance': 'Move copies from fuller nodes to emptier ones',
  'content.engine': 'Where copies are stored',
  'content.gateways': 'Trustless gateways that pins may fetch from',
  'content.storeBytesMax': 'Most bytes of blocks on this node',
  'content.reserveBytes': 'Disk space that content leaves free',
  'content.scrubPeriodMs': 'How often every stored copy is read and verified',
  'content.sendBytesPerSecond': 'Rate limit for blocks to other zones; 0 for none',
  'content.port': 'Port for block transfers; 0 picks a free one',
  'index.enabled': 'This node indexes and searches',
  'index.serve': 'Keep a search index here; if false, queries are passed to a member that does',
  'index.engine': 'Where files are indexed: embedded or opensearch',
  'index.opensearch.url': 'Address of OpenSearch',
  'index.opensearch.username': 'User that logs in to OpenSearch',
  'index.opensearch.passwordFile': "File with that user's password",
  'index.opensearch.caFile': "Certificates that OpenSearch's own is checked against",
  'index.opensearch.prefix': "Start of the index's name in OpenSearch",
  'index.opensearch.shards': 'Shards of a new index in OpenSearch',
  'index.opensearch.replicas': 'Replicas of each shard of a new index in OpenSearch',
  'index.embedder': 'local, none, or the URL of an embeddings API',
  'index.model': 'Name of the embedding model',
  'index.queryPrefix': 'Text that the embedding model expects before a query',
  'index.documentPrefix': "Text that the embedding model expects before a file's text",
  'index.modelDir': 'Folder with the embedding model',
  'index.registry': "npm registry for the embedding model's runtime",
  'index.apiKeyFile': "File with the embeddings API's key",
  'index.fileBytesMax': 'Largest file whose text is indexed',
  'mcp.enabled': 'Serve the Model Context Protocol',
  'mcp.port': 'Port of the MCP server',
  'clusterApi.port': "Port for clients of ipfs-cluster's REST API",
  'clusterApi.proxyPort': "Port for clients of kubo's RPC",
  's3.port': 'Port for clients of S3; none turns it off',
  'gateway.port': 'Port of the public gateway; none turns it off',
  'gateway.host': 'Address of the public gateway',
  'gateway.tls': 'TLS and HTTP/2 for the public gateway',
  'gateway.tls.certFile': 'TLS certificate of the public gateway, with its chain',
  'gateway.tls.keyFile': 'Private key of that certificate',
  'gateway.domain': 'Domain whose subdomains are the origins of public sites',
  'gateway.url': 'Address of the public gateway as visitors see it, for links',
  'gateway.proxies': 'Proxies whose X-Forwarded headers are believed',
  'gateway.requestsPerVisitor': 'Requests of one visitor that run at once',
  'gateway.accessLog': 'File with one line for each request to the public gateway',
  'ipfsNetwork.announce': 'Announce what is public to the IPFS network',
  'ipfsNetwork.fetch': 'Pins by CID and followed names may ask the IPFS network',
  'ipfsNetwork.bootstrap': 'First peers of the IPFS network',
  'ipfsNetwork.routers': 'Servers of /routing/v1 that searches ask too',
  'ipfsNetwork.allowPrivateAddresses': 'Dial peers and providers at private addresses',
  'log.keepEntries': 'Log entries kept for lagging members',
  'log.cutEntries': 'Applied entries between log compactions',
  'alerts.receivers': 'Where this node sends alerts',
  'history.storeBytesMax': 'Disk space for the history of figures',
  'tracing.endpoint': 'OTLP/HTTP collector for traces',
  'tracing.sampleRatio': 'Share of traces that are recorded',
  'update.source.git': 'Repository that updates come from',
  'update.source.ref': 'Its branch, tag or commit',
  'update.source.file': 'Release file that updates come from',
  'update.source.sha256': 'Checksum of that file',
  'update.readyMs': 'How long a new release may take to become ready',
  'update.settleMs': 'How long it must then stay ready',
  'update.allowDowntime': 'Update although writes fail meanwhile',
  'daemons.coolDownMs': 'Minimum time between two automatic restarts',
  'daemons.unresponsiveMs': 'Silence of a daemon that counts as a failure',
  'daemons.checkMs': 'Interval between probes of a daemon',
};

function explain(key: string): Pick<Setting, 'unit' | 'description'> {
  const [section, group, name, field] = key.split('.');
  const unit = unitOf(key.slice(key.lastIndexOf('.') + 1));
  const rule = section === 'alerts' ? ruleNames.find((one) => one === name) : undefined;
  if (rule === undefined) {
    if (section === 'tags') return { unit: null, description: "A tag for pins' rules" };
    const ofDaemon = section === 'daemons' ? `Option of the ${group} daemon` : '';
    return { unit, description: descriptions[key] ?? ofDaemon };
  }
  const { condition, unit: ofThreshold = null } = ruleDefinitions[rule];
  if (field === 'forMs') return { unit, description: 'How long the condition must hold' };
  if (field === 'severity') return { unit, description: 'info, warning or critical' };
  const description = `Alert when ${condition}`;
  return { unit: field === 'threshold' ? ofThreshold : null, description };
}

function shownValue(key: string, value: unknown): unknown {
  // The agent can't know which of a daemon's own settings are secrets.
  const isForeign = /^daemons\.\w+\.settings\./.test(key);
  if (isForeign && typeof value !== 'boolean' && typeof value !== 'number') return mask;
  return masked(key, value);
}

export function settingsOf(config: Config, shared: ClusterValues): Setting[] {
  const { origins, ...values } = config;
  return leavesOf(values).map(([key, value]) => {
    const clusterWide = clusterWideKeys.includes(key);
    const clusterValue = clusterWide ? (shared[key] ?? null) : null;
    const source = origins[key] ?? (clusterValue === null ? 'default' : 'cluster');
    const shown = shownValue(key, value);
    return { key, value: shown, source, clusterWide, clusterValue, ...explain(key) };
  });
}
