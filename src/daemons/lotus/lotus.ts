/**
 * The adapter for a Filecoin node, Lotus or Forest. Both serve the same JSON-RPC API with a token
 * that the node writes, but they are launched differently. Identity, network and wallets are
 * queried every few seconds, head and peers at every probe.
 */
import { basename } from 'node:path';
import type { DaemonAdapter, DaemonContext, Finding } from '../api.ts';
import type { BinaryChoice } from '../binaries.ts';
import type { DaemonClient } from '../daemon-client.ts';
import type { Cause } from '../supervise/api.ts';
import { filecoinStopMs } from '../timeouts.ts';
import { finishImports, isImporting } from './first-start.ts';
import { prepareNode, programOf } from './launch.ts';
import {
  type LotusProbe,
  type LotusStock,
  lotusFinding,
  probeLotus,
  takeLotusStock,
} from './lotus-probe.ts';
import { createLotusRpc } from './lotus-rpc.ts';
import { endpointOf, programsIn } from './node-folder.ts';

const stockEveryMs = 5000;

const knownTexts: readonly (readonly [RegExp, Cause])[] = [
  [
    /repo is already locked|already locked|lock.*(held|taken)|could not acquire lock/i,
    'repo-locked',
  ],
  [/toml|invalid config|unknown field|invalid value|unexpected (argument|value)/i, 'bad-config'],
  [/flag provided but not defined|invalid boolean value|requires a snapshot/, 'bad-config'],
];

export function createLotus(): DaemonAdapter & BinaryChoice {
  let stock: LotusStock | null = null;
  let stockMs = Number.NEGATIVE_INFINITY;
  /** The first height that the current process reported. */
  let firstHeight: number | null = null;

  /** Lotus answers only after its import. Forest answers first, and moves its head afterwards. */
  function hasImported({ binary }: DaemonContext, { height, forestStatus }: LotusProbe): boolean {
    if (programOf(binary) === 'lotus') return true;
    if (height === null) return false;
    firstHeight ??= height;
    return height !== firstHeight || forestStatus === 'Syncing' || forestStatus === 'Synced';
  }

  async function check(
    client: DaemonClient,
    signal: AbortSignal,
    context: DaemonContext | null,
  ): Promise<Finding> {
    const rpc = createLotusRpc(client, signal);
    const isDue = performance.now() - stockMs >= stockEveryMs;
    const known = stock === null || isDue ? await takeLotusStock(rpc) : stock;
    const probe = await probeLotus(rpc, { ...known, nowS: Math.floor(Date.now() / 1000) });
    // Cache the values only after a successful probe.
    if (known !== stock) [stock, stockMs] = [known, performance.now()];
    const finding = lotusFinding(probe, known, `${client.url}/rpc/v1`);
    if (context === null || !isImporting(context.folder)) return finding;
    if (hasImported(context, probe)) await finishImports(context.folder);
    // Forest reports no progress while it converts a snapshot, so that must not count as a stall.
    else if (probe.download === null) return { ...finding, progress: null };
    return finding;
  }

  return {
    type: 'lotus',
    title: 'Lotus',
    binaries: ['lotus', 'forest'],
    binariesFor: (folder) => {
      const held = programsIn(folder);
      return held.length > 0 ? held : null;
    },
    needs: [],
    ports: { rpc: 1234, p2p: 1347, health: 2346, metrics: 6116 },
    api: 'rpc',
    checkMsMax: 5000,
    timeouts: { silentMs: 300_000, readyMs: 600_000, stopMs: filecoinStopMs, signalEveryMs: 1000 },
    matches: ([program = '', ...args]) =>
      basename(program) === 'forest' || (basename(program) === 'lotus' && args.includes('daemon')),
    prepare: (context) => {
      firstHeight = null;
      return prepareNode(context);
    },
    endpoint: (context) => endpointOf(programOf(context.binary), context),
    check,
    shutdown: null,
    classify: ({ logTail }) => knownTexts.find(([pattern]) => pattern.test(logTail))?.[1] ?? null,
    sockets: () => [],
  };
}
