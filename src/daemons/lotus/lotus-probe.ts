/** Probes a Filecoin node with concurrent RPC calls, each of which fills its own fields. */
import { z } from 'zod';
import type { Finding } from '../api.ts';
import { type LotusRpc, type RpcAnswer, resultOf } from './lotus-rpc.ts';
import { type SyncView, syncViewOf } from './sync-status.ts';

/** Limit on the wallets whose balance is queried. */
export const walletsMax = 32;
const blockDelayDefaultS = 30;
export const unavailable = 'unavailable';

const headSchema = z.object({
  Height: z.int().min(0),
  Blocks: z.array(z.object({ Timestamp: z.number() })).nullable(),
});
const versionSchema = z.object({
  Version: z.string().max(200),
  BlockDelay: z.number().min(1).optional(),
  Agent: z.string().max(64).optional(),
});
const syncSchema = z.object({
  ActiveSyncs: z
    .array(
      z.object({
        Stage: z.int(),
        Height: z.number(),
        Target: z.object({ Height: z.number() }).nullable(),
      }),
    )
    .nullable(),
});
const nodeStatusSchema = z.object({ SyncStatus: z.object({ Behind: z.number() }) });
const forestSyncSchema = z.object({ status: z.string().max(64) });
const snapshotSchema = z.union([
  z.object({ InProgress: z.object({ message: z.string().max(500) }) }),
  z.string().max(64),
]);
const peersSchema = z.array(z.object({ ID: z.string() })).nullable();
const listenSchema = z.object({ ID: z.string(), Addrs: z.array(z.string()).nullable() });
const bandwidthSchema = z.object({ TotalIn: z.number(), TotalOut: z.number() });
const text = z.string().max(500);
const addresses = z.array(text).nullable();

export interface Wallet {
  readonly address: string;
  /** In FIL, or `unavailable`. */
  readonly balance: string;
  readonly default: boolean;
}

/** Values that rarely change and are queried less often. */
export interface LotusStock {
  readonly version: string;
  readonly commit: string;
  readonly nodeType: 'lotus' | 'forest';
  readonly blockDelayS: number;
  readonly network: string;
  readonly peerId: string;
  /** null: the wallets are unavailable. */
  readonly wallets: readonly Wallet[] | null;
}

/** null if they cannot be listed, as with a read-only token. */
async function walletsOf(rpc: LotusRpc): Promise<Wallet[] | null> {
  const list = await rpc.ask('Filecoin.WalletList', [], addresses);
  if (list.type !== 'value') return null;
  const known = (list.value ?? []).slice(0, walletsMax);
  if (known.length === 0) return [];
  const chosen = await rpc.ask('Filecoin.WalletDefaultAddress', [], text.nullable());
  const balances = await Promise.all(
    known.map((address) => rpc.ask('Filecoin.WalletBalance', [address], text)),
  );
  return known.map((address, i) => {
    const atto = balances[i] === undefined ? null : resultOf(balances[i] as RpcAnswer<string>);
    const balance = (atto === null ? null : filText(atto)) ?? unavailable;
    return { address, balance, default: address === resultOf(chosen) };
  });
}

export async function takeLotusStock(rpc: LotusRpc): Promise<LotusStock> {
  const [version, network, listen, wallets] = await Promise.all([
    rpc.ask('Filecoin.Version', [], versionSchema),
    rpc.ask('Filecoin.StateNetworkName', [], text),
    rpc.ask('Filecoin.NetAddrsListen', [], listenSchema),
    walletsOf(rpc),
  ]);
  const reported = resultOf(version);
  const commit = /git\.([0-9a-f]{6,40})\b/.exec(reported?.Version ?? '')?.[1];
  return {
    version: reported?.Version ?? unavailable,
    commit: commit ?? unavailable,
    nodeType: reported?.Agent === 'forest' ? 'forest' : 'lotus',
    blockDelayS: reported?.BlockDelay ?? blockDelayDefaultS,
    network: resultOf(network) ?? unavailable,
    peerId: resultOf(listen)?.ID ?? unavailable,
    wallets,
  };
}

export interface LotusProbe {
  readonly sync: SyncView;
  /** null: the node did not report its head. */
  readonly height: number | null;
  /** Why it did not, in the node's words. */
  readonly headError: string | null;
  readonly forestStatus: string | null;
  /** Forest's progress message while it downloads a snapshot. */
  readonly download: string | null;
  readonly peers: number | null;
  readonly bytesIn: number | null;
  readonly bytesOut: number | null;
}

type HeadAnswer = RpcAnswer<z.infer<typeof headSchema> | null>;

export const probeHead = (rpc: LotusRpc): Promise<HeadAnswer> =>
  rpc.need('Filecoin.ChainHead', [], headSchema.nullable());

export async function probeLotus(
  rpc: LotusRpc,
  headAnswer: HeadAnswer,
  { blockDelayS, nodeType, nowS }: Pick<LotusStock, 'blockDelayS' | 'nodeType'> & { nowS: number },
): Promise<LotusProbe> {
  // Lotus logs an error for every unknown method.
  const askForest = async <T>(method: string, schema: z.ZodType<T>): Promise<T | null> =>
    nodeType === 'forest' ? resultOf(await rpc.ask(method, [], schema)) : null;
  const [sync, node, forest, snapshot, peers, bandwidth] = await Promise.all([
    rpc.ask('Filecoin.SyncState', [], syncSchema),
    rpc.ask('Filecoin.NodeStatus', [false], nodeStatusSchema),
    askForest('Forest.SyncStatus', forestSyncSchema),
    askForest('Forest.SyncSnapshotProgress', snapshotSchema),
    rpc.ask('Filecoin.NetPeers', [], peersSchema),
    rpc.ask('Filecoin.NetBandwidthStats', [], bandwidthSchema),
  ]);
  const head = resultOf(headAnswer);
  const timestampS = head?.Blocks?.[0]?.Timestamp;
  const syncs = resultOf(sync);
  const forestStatus = forest?.status ?? null;
  const download = typeof snapshot === 'string' ? null : (snapshot?.InProgress.message ?? null);
  return {
    sync: syncViewOf({
      head: head === null || timestampS === undefined ? null : { height: head.Height, timestampS },
      activeSyncs:
        syncs === null
          ? null
          : (syncs.ActiveSyncs ?? []).map(({ Stage, Height, Target }) => ({
              stage: Stage,
              height: Height,
              targetHeight: Target?.Height ?? null,
            })),
      forestStatus,
      download,
      behind: resultOf(node)?.SyncStatus.Behind ?? null,
      blockDelayS,
      nowS,
    }),
    height: head?.Height ?? null,
    headError: headAnswer.type === 'refused' ? headAnswer.text : null,
    forestStatus,
    download,
    peers: peers.type === 'value' ? (peers.value?.length ?? 0) : null,
    bytesIn: resultOf(bandwidth)?.TotalIn ?? null,
    bytesOut: resultOf(bandwidth)?.TotalOut ?? null,
  };
}

function balanceOf(wallets: readonly Wallet[] | null): string {
  if (wallets === null) return unavailable;
  const shown = wallets.find((wallet) => wallet.default) ?? wallets[0];
  return shown?.balance ?? 'no wallet';
}

function whyBehind({ download, height }: LotusProbe, { nodeType }: LotusStock): string {
  if (download !== null) return `; it is downloading a snapshot: ${download}`;
  if (nodeType === 'forest' || height !== 0) return '';
  return "; it is at genesis: set daemons.lotus.snapshot, or fetch one with 'daemon renew lotus'";
}

const attoPerFil = 10n ** 18n;

/** Formats attoFIL as FIL, without floating-point arithmetic; null if it is no whole number. */
export function filText(atto: string): string | null {
  if (!/^-?\d{1,60}$/.test(atto)) return null;
  const value = BigInt(atto);
  const size = value < 0n ? -value : value;
  const rest = (size % attoPerFil).toString().padStart(18, '0').replace(/0+$/, '');
  return `${value < 0n ? '-' : ''}${size / attoPerFil}${rest === '' ? '' : `.${rest}`} FIL`;
}

export function lotusFinding(probe: LotusProbe, stock: LotusStock, apiAddress: string): Finding {
  const { sync, peers, headError } = probe;
  const height = probe.height ?? 0;
  const problems: { code: string; text: string }[] = [];
  if (peers === 0) problems.push({ code: 'no-peers', text: 'it has no peers' });
  if (sync.status === 'checking') {
    const why = headError === null ? '' : `: ${headError}`;
    problems.push({ code: 'check-failed', text: `it does not report its chain head${why}` });
  }
  if (sync.status === 'syncing') {
    const text = `its head is ${sync.epochsBehind} epochs behind${whyBehind(probe, stock)}`;
    problems.push({ code: 'behind', text });
  }
  if (sync.status === 'error') problems.push({ code: 'check-failed', text: 'its sync failed' });
  return {
    ready: true,
    version: stock.version,
    detail:
      `${stock.nodeType} ${stock.version} on ${stock.network}, ${sync.status}, ` +
      `height ${height}, ${peers ?? unavailable} ${peers === 1 ? 'peer' : 'peers'}`,
    progress: sync.progress,
    facts: {
      version: stock.version,
      commit: stock.commit,
      node_type: stock.nodeType,
      network: stock.network,
      peer_id: stock.peerId,
      api_address: apiAddress,
      sync_status: sync.status,
      phase: sync.phase,
      chain_height: height,
      block_delay_s: stock.blockDelayS,
      head_age_s: sync.headAgeS,
      epochs_behind: sync.epochsBehind,
      peers_count: peers ?? unavailable,
      wallet_balance: balanceOf(stock.wallets),
      // `facts` holds only scalars, so the list is JSON text, or null if unavailable.
      wallets: stock.wallets === null ? null : JSON.stringify(stock.wallets),
      bandwidth_in_bytes: probe.bytesIn,
      bandwidth_out_bytes: probe.bytesOut,
    },
    problems,
  };
}
