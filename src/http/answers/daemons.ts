/** This node's daemons. */
import { z } from 'zod';
import { daemonTypes } from '../../daemons/api.ts';
import { daemonStates } from '../../daemons/supervise/api.ts';
import { flag, int, number, scalar, text, texts, time } from './parts.ts';

export const Daemon = z.object({
  type: z.enum(daemonTypes),
  title: text,
  mode: z.enum(['managed', 'external', 'off']),
  desired: z.enum(['started', 'stopped']),
  state: z.enum(daemonStates),
  autoHeal: flag,
  pid: int.nullable(),
  adopted: flag,
  ports: z.record(text, int),
  url: text.nullable(),
  folder: text.nullable(),
  binary: text.nullable(),
  restarts: int,
  failures: int,
  cooldownMsRemaining: number,
  held: text.nullable(),
  steady: flag,
  lastFailure: z.object({ cause: text, detail: text, at: time }).nullable(),
  lastHealAt: time.nullable(),
  alertSince: time.nullable(),
  finding: z
    .object({
      ready: flag,
      version: text.nullable(),
      detail: text,
      progress: text.nullable(),
      facts: z.record(text, scalar.nullable()),
      problems: z.array(z.object({ code: text, text })),
    })
    .nullable(),
  findingAt: time.nullable(),
  lastCheckAt: time.nullable(),
  checkError: text.nullable(),
  unenforced: texts,
  notes: texts,
});
export const DaemonList = z.object({ daemons: z.array(Daemon) });
export const DaemonLogs = z.object({ lines: texts, cursor: text });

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
