/** Reads the peers and the pinset of a running ipfs-cluster. A cut-off list is an error. */
import { getCACertificates } from 'node:tls';
import { AgentError, errorText } from '#base/error.ts';
import { withDeadline } from '#base/system/deadline.ts';
import type { TheirPeer } from '#base/wire/replication/adoption-rows.ts';
import { readSecret } from '#daemons/authorization.ts';
import { eachAllocation, listPeers } from '#daemons/cluster/rest.ts';
import { createDaemonClient } from '#daemons/daemon-client.ts';
import { isPart, isSharded, ourCidOf, type TheirPin } from '#replication/adoption/their-pins.ts';
import { ExitError } from '../exit-code.ts';

const silentMsMax = 120_000;
const addressesMax = 16;
/** Half of the largest request body. */
export const pageBytesMax = 512 * 1024;

export interface TheirCluster {
  readonly peers: TheirPeer[];
  /** The ipfs-cluster's entries, by the CID of the pin that each becomes here. */
  readonly pins: Map<string, TheirPin[]>;
  /** The entries that cannot be adopted. */
  readonly refused: { readonly cid: string; readonly reason: string }[];
  /** The CIDs of entries that were refused as too large. They must not count as removed. */
  readonly unread: Set<string>;
}

function urlOf(text: string): URL {
  const [, host, port] = /^\/(?:ip4|dns[46]?)\/([^/]+)\/tcp\/(\d+)/.exec(text) ?? [];
  const plain = host === undefined ? text : `${host}:${port}`;
  const url = URL.parse(plain.includes('://') ? plain : `http://${plain}`);
  if (url !== null && /^https?:$/.test(url.protocol)) return url;
  throw new ExitError('usage', "the peer's address takes a URL such as http://127.0.0.1:9094");
}

function authorizationOf({ username, password }: URL, file: string | undefined): string | null {
  const inUrl = username === '' ? null : decodeURIComponent(`${username}:${password}`);
  const secret = file === undefined ? inUrl : readSecret(file);
  if (secret === null) return null;
  return secret.includes(':')
    ? `Basic ${Buffer.from(secret).toString('base64')}`
    : `Bearer ${secret}`;
}

/** Saves memory: keeps only the fields that are adopted, and one string for each peer id. */
function compactor(): (pin: TheirPin) => TheirPin {
  const ids = new Map<string, string>();
  const shared = (id: string): string => ids.get(id) ?? ids.set(id, id).get(id) ?? id;
  return (pin) => ({
    cid: pin.cid,
    name: pin.name,
    type: pin.type,
    mode: pin.mode,
    replication_factor_min: pin.replication_factor_min,
    replication_factor_max: pin.replication_factor_max,
    allocations: pin.allocations?.map(shared) ?? null,
    metadata: pin.metadata,
    expire_at: pin.expire_at,
    timestamp: pin.timestamp,
    shard_size: pin.shard_size,
  });
}

/**
 * The last shard has the root, and kubo pins shards recursively, so its peers have the whole file.
 * Only its name ties a shard to its file. Where that is ambiguous, the leader places the copies.
 */
function placeSharded(all: readonly TheirPin[]): void {
  const shards = all.filter(({ type }) => type === 'shard-pin');
  const shardsByFile = Map.groupBy(shards, ({ name }) => name.replace(/-shard-\d+$/, ''));
  for (const [name, [file, other]] of Map.groupBy(all.filter(isSharded), (pin) => pin.name)) {
    const own = shardsByFile.get(name) ?? [];
    const last = own.find((shard) => shard.name === `${name}-shard-${own.length - 1}`);
    if (file !== undefined && other === undefined) file.allocations = last?.allocations ?? null;
  }
}

function sorted(all: TheirPin[]): Omit<TheirCluster, 'peers'> {
  const pins = new Map<string, TheirPin[]>();
  const refused: TheirCluster['refused'] = [];
  const unread = new Set<string>();
  let keepsParts = false;
  placeSharded(all);
  for (const pin of [...all.filter((each) => !isPart(each)), ...all.filter(isPart)])
    try {
      // The shards of a file that stays must stay pinned.
      if (keepsParts && isPart(pin)) continue;
      const cid = ourCidOf(pin);
      if (Buffer.byteLength(JSON.stringify(pin)) > pageBytesMax / 4) {
        unread.add(cid);
        throw new AgentError('too-large', 'its name and metadata have over 128 KiB');
      }
      pins.set(cid, [...(pins.get(cid) ?? []), pin]);
    } catch (thrown) {
      keepsParts ||= isSharded(pin);
      refused.push({ cid: pin.cid, reason: errorText(thrown).replace(/^the CID ".*?"/, 'it') });
    }
  return { pins, refused, unread };
}

function hintOf(cause: unknown): string {
  if (cause instanceof AgentError && cause.code === 'unauthorized')
    return 'give its credentials with --auth-file';
  if (/certificate/i.test(errorText(cause))) return '--ca-file names the CAs to trust';
  return "is it a running peer's REST API?";
}

export interface Credentials {
  readonly authFile: string | undefined;
  /** PEM certificates. They may be meant for the agent, so the usual ones are trusted too. */
  readonly ca: readonly string[] | null;
}

export async function readCluster(
  address: string,
  { authFile, ca }: Credentials,
): Promise<TheirCluster> {
  const url = urlOf(address);
  const base = `${url.origin}${url.pathname}`.replace(/\/$/, '');
  const authorization = authorizationOf(url, authFile);
  const tls = ca && { ca: [...getCACertificates(), ...ca].join('\n'), serverName: null };
  const client = createDaemonClient({ url: base, authorization, tls });
  const all: TheirPin[] = [];
  const compact = compactor();
  try {
    const listed = await withDeadline(silentMsMax, 'its peers', (signal) =>
      listPeers(client, signal),
    );
    // A Bellwether cluster is refused: its pinset may be our own, and its peers name no kubo.
    if (listed.some(({ version }) => version.includes('+bellwether.')))
      throw new ExitError(
        'usage',
        `${base} is the clusterApi.port of a Bellwether node, not an ipfs-cluster peer. Give a ` +
          "peer's REST API; between Bellwether clusters, use pin export and pin import",
      );
    await withDeadline(silentMsMax, 'its pinset', (signal, onPart) =>
      eachAllocation(client, { signal, onPart }, (pin) => all.push(compact(pin))),
    );
    const peers = listed.map(({ id, peername, ipfs, addresses }) => ({
      id,
      name: peername,
      kubo: ipfs?.id ?? '',
      addresses: (addresses ?? [])
        .filter((each) => /\/tcp\/\d+\/p2p\/\w+$/.test(each))
        .slice(0, addressesMax),
    }));
    return { peers, ...sorted(all) };
  } catch (cause) {
    if (cause instanceof ExitError) throw cause;
    throw new ExitError('failure', `${base} was not read: ${errorText(cause)}; ${hintOf(cause)}`, {
      cause,
    });
  } finally {
    await client.close();
  }
}
