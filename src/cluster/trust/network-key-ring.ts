/**
 * The private network's keys that are in force on this node. They are read for every connection and
 * can change at run time: first on disk, then on both libp2p hosts, and only then are they reported
 * to the other members. After a rotation, `network-keys.json` is authoritative. `network.key` then
 * holds a copy of the sending key, for daemons and operators.
 */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { z } from 'zod';
import { AgentError, systemCode } from '#base/error.ts';
import { writeDurably } from '#base/system/durable-file.ts';
import { createMutex } from '#base/system/mutex.ts';
import { checkedJson, readStoredJson } from '#base/system/stored-file.ts';
import { networkKeyHex } from '#base/wire/fields.ts';
import {
  type NetworkKeys,
  networkKeyFingerprint,
  networkKeysMax,
  onlyNetworkKey,
  swarmKeyText,
} from '#base/wire/trust/network-key.ts';
import type { NetworkKeyRecord } from '../catalog/members/query-identity.ts';
import { loadNetworkKey } from '../mesh/network-key.ts';

export const networkKeyFile = 'network.key';
const ringFile = 'network-keys.json';

const ringSchema = z
  .object({
    version: z.literal(1),
    /** The epoch of the log that this came from, and the index of its last change there. */
    epoch: z.string(),
    index: z.int().min(0),
    sending: networkKeyHex,
    accepted: z.array(networkKeyHex).min(1).max(networkKeysMax),
  })
  .refine(({ sending, accepted }) => accepted.includes(sending));
type Ring = z.infer<typeof ringSchema>;

/** The fingerprints of the keys in force on this node. */
export interface KeysReport {
  readonly accepts: readonly string[];
  readonly sends: string;
  /** The configured file that the first key came from, or null. */
  readonly file: string | null;
}

export interface KeyRing {
  keys(): NetworkKeys;
  report(): KeysReport;
  /** Called, and awaited, before a change is reported. */
  onChange(listener: (keys: NetworkKeys) => Promise<void> | void): void;
  /** Called once a change is in force. */
  onReport(listener: () => void): void;
  /** Adopts the log's keys. Resolves once they are durable and in force. Calls are serialized. */
  adopt(records: readonly NetworkKeyRecord[], epoch: string): Promise<void>;
}

export interface KeySource {
  readonly dir: string;
  /** `networkKeyFile` of the configuration. */
  readonly file: string | null;
}

function readRing(path: string): Ring | null {
  try {
    return readStoredJson(path, ringSchema);
  } catch (cause) {
    if (systemCode(cause) !== 'damaged') throw cause;
    const remedy = `remove it to fall back to the ${networkKeyFile} beside it`;
    throw new AgentError('damaged', `${path} is damaged: ${remedy}`, { cause });
  }
}

/** Refuses a configured key file that a rotation has made obsolete, instead of ignoring it. */
function refuseStale(ring: Ring, file: string, text: string): void {
  const { sending } = onlyNetworkKey(text);
  if (ring.accepted.includes(sending)) return;
  throw new AgentError(
    'bad-request',
    `networkKeyFile: ${file} holds the key ${networkKeyFingerprint(sending)}; the ` +
      `network key was rotated and is ${networkKeyFingerprint(ring.sending)} now ` +
      `(${ringFile} in the data folder): remove networkKeyFile from the configuration`,
  );
}

async function open({ dir, file }: KeySource): Promise<{ ring: Ring | null; keys: NetworkKeys }> {
  const ring = readRing(join(dir, ringFile));
  const path = file ?? join(dir, networkKeyFile);
  if (ring === null)
    return { ring, keys: onlyNetworkKey(await loadNetworkKey(path, { create: false })) };
  if (file !== null) refuseStale(ring, file, await loadNetworkKey(file, { create: false }));
  return { ring, keys: { sending: ring.sending, accepted: ring.accepted } };
}

/** The folder's sending key as the text of a swarm key file; null if there is none yet. */
export async function sendingKeyText({ dir, file }: KeySource): Promise<string | null> {
  const paths = [join(dir, ringFile), file ?? join(dir, networkKeyFile)];
  if (!paths.some((path) => existsSync(path))) return null;
  return swarmKeyText((await open({ dir, file })).keys.sending);
}

export async function openKeyRing(source: KeySource): Promise<KeyRing> {
  const { dir, file } = source;
  let { ring, keys } = await open(source);
  const listeners: ((keys: NetworkKeys) => Promise<void> | void)[] = [];
  const reportListeners: (() => void)[] = [];
  const exclusive = createMutex();
  const reportOf = ({ sending, accepted }: NetworkKeys): KeysReport => ({
    accepts: accepted.map(networkKeyFingerprint),
    sends: networkKeyFingerprint(sending),
    file,
  });
  let report = reportOf(keys);

  /** Writes the copy for daemons and operators. A crash before this leaves it one key behind. */
  async function copyOut(): Promise<void> {
    if (ring !== null && file === null)
      await writeDurably(join(dir, networkKeyFile), swarmKeyText(ring.sending));
  }

  /** Reports a change. If the copy can't be written, the next catalog sync retries. */
  async function publishReport(): Promise<void> {
    const now = reportOf(keys);
    if (JSON.stringify(now) === JSON.stringify(report)) return;
    await copyOut();
    report = now;
    for (const listener of reportListeners) listener();
  }

  async function change(records: readonly NetworkKeyRecord[], epoch: string): Promise<void> {
    const [newest] = records;
    const sending = records.find(({ state }) => state === 'sending');
    if (newest === undefined || sending === undefined) return;
    // A new machine replays every rotation since the cluster began. It must skip those before the
    // key from its token, because no peer accepts their keys any more.
    const counts = ({ key, state }: NetworkKeyRecord) => key === keys.sending && state !== 'added';
    if (ring === null && !records.some(counts)) return;
    // After a crash the catalog may be behind the keys that this folder already holds.
    const known = ring?.epoch === epoch ? ring.index : -1;
    if (newest.atIndex <= known) return publishReport();
    const accepted = records.map(({ key }) => key);
    const next: Ring = { version: 1, epoch, index: newest.atIndex, sending: sending.key, accepted };
    await writeDurably(join(dir, ringFile), checkedJson(next));
    ring = next;
    keys = { sending: next.sending, accepted: next.accepted };
    for (const listener of listeners) await listener(keys);
    await publishReport();
  }

  await copyOut();
  return {
    keys: () => keys,
    report: () => report,
    onChange: (listener) => void listeners.push(listener),
    onReport: (listener) => void reportListeners.push(listener),
    adopt: (records, epoch) => exclusive(() => change(records, epoch)),
  };
}
