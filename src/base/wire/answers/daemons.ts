/** A node's daemons, as the HTTP API sends them and as other members relay them. */

import { z } from 'zod';
import { daemonStates, daemonTypes } from '../enums.ts';
import { flag, int, number, scalar, text, texts, time } from './parts.ts';

export const Daemon = z.object({
  type: z.enum(daemonTypes),
  title: text,
  mode: z.enum(['managed', 'external', 'off']),
  desired: z.enum(['started', 'stopped']),
  state: z.enum(daemonStates),
  autoHeal: flag,
  pid: int.nullable(),
  /** Taken over from an earlier run of the agent. */
  adopted: flag,
  ports: z.record(text, int),
  url: text.nullable(),
  folder: text.nullable(),
  binary: text.nullable(),
  restarts: int,
  failures: int,
  cooldownMsRemaining: number,
  /** Why nothing is healed now, or null. */
  held: text.nullable(),
  /** The daemon has been healthy long enough for its last start to count as a success. */
  steady: flag,
  lastFailure: z.object({ cause: text, detail: text, at: time }).nullable(),
  lastHealAt: time.nullable(),
  alertSince: time.nullable(),
  /** The result of the last successful probe. */
  finding: z
    .object({
      /** Ready for its work; `false`: it answers, but is still loading. */
      ready: flag,
      version: text.nullable(),
      /** One line for a person: version, peers, pins by state. */
      detail: text,
      /** Changes while the daemon makes progress; null if it reports none. */
      progress: text.nullable(),
      /** Statistics for health scores and status pages. The adapter chooses the names. */
      facts: z.record(text, scalar.nullable()),
      /** Problems of a daemon that answers, each with an adapter's code and a message. */
      problems: z.array(z.object({ code: text, text })),
    })
    .nullable(),
  findingAt: time.nullable(),
  /** Time of the last probe, successful or not. */
  lastCheckAt: time.nullable(),
  /** Why the last probe failed; null if it succeeded. */
  checkError: text.nullable(),
  /** Limits that this machine cannot enforce, one sentence each. */
  unenforced: texts,
  /** Notes on ports that were replaced, and on settings that have no effect. */
  notes: texts,
  /** The restart that is under way and has not failed. */
  plannedRestart: z.object({ reason: text, until: time }).nullable().optional(),
  /** What has changed since it started, and takes effect at its next start. */
  pendingRestart: texts.optional(),
  /** Whether strangers can reach a kubo. A local one is private. null: not known, or no kubo. */
  network: z.enum(['public', 'private']).nullable().optional(),
  /** The running or last renewal of a Lotus's chain store since the agent started. */
  renewal: z
    .object({
      step: z.enum([
        'fetching',
        'verifying',
        'waiting',
        'importing',
        'syncing',
        'restoring',
        'done',
        'failed',
      ]),
      startedAt: time,
      /** A member, a file or a URL. */
      source: text,
      /** The progress of this step. */
      bytes: number.nullable(),
      bytesTotal: number.nullable(),
      detail: text.nullable(),
    })
    .optional(),
});
export const DaemonList = z.object({ daemons: z.array(Daemon) });
export const DaemonReadiness = z.object({
  ready: flag,
  unmet: texts.describe(
    'Any of `running`, `answering`, `peers`, `writable`, `synced`, `chain`, `kubo` and `fast`',
  ),
});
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
