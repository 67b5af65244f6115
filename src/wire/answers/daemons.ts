/** A node's daemons. */
import { z } from 'zod';
import { scalar, text, texts } from './parts.ts';

export {
  daemonListSchema as DaemonList,
  daemonLogsSchema as DaemonLogs,
  daemonViewSchema as Daemon,
} from '../../daemons/answer-schemas.ts';

export const FollowerConfig = z.object({
  cluster: z.object({
    secret: text,
    peer_addresses: texts,
    listen_multiaddress: texts,
    mdns_interval: text,
    monitor_ping_interval: text,
  }),
  consensus: z.object({ crdt: z.object({ cluster_name: text, trusted_peers: texts }) }),
  datastore: z.object({ pebble: z.record(text, scalar) }),
  informer: z.object({ disk: z.object({ metric_ttl: text, metric_type: text }) }),
});
