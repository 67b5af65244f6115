/**
 * The adapter for a Filecoin node, Lotus or Forest. Both serve the same JSON-RPC API with a token
 * that the node writes, but they are launched differently. Identity, network and wallets are
 * queried every few seconds, head and peers at every probe.
 */
import { basename, join } from 'node:path';
import { AgentError, errorText } from '#base/error.ts';
import type { DaemonAdapter, DaemonContext, Finding } from '../api.ts';
import { refusalFinding } from '../authorization.ts';
import type { BinaryChoice } from '../binaries.ts';
import type { DaemonClient } from '../daemon-client.ts';
import type { Cause } from '../supervise/api.ts';
import { filecoinStopMs } from '../timeouts.ts';
import { prepareStore, readRenewalNote, storeBytesOf } from './chain-store.ts';
import { finishImports, isImporting, noteHeight } from './first-start.ts';
import { prepareNode, programOf } from './launch.ts';
import { type LotusProbe, lotusFinding, probeLotus } from './lotus-probe.ts';
import { endpointOf, programsIn } from './node-folder.ts';
import { createSession, type Session } from './session.ts';

const knownTexts: readonly (readonly [RegExp, Cause])[] = [
  [
    /repo is already locked|already locked|lock.*(held|taken)|could not acquire lock/i,
    'repo-locked',
  ],
  [/toml|invalid config|unknown field|invalid value|unexpected (argument|value)/i, 'bad-config'],
  [/flag provided but not defined|invalid boolean value|requires a snapshot/, 'bad-config'],
  [/envconfig\.Process|processing env vars/, 'bad-config'],
];

/** Explains why a node did not answer. Throws unless it only refused the token. */
function unansweredFinding(thrown: unknown, context: DaemonContext | null): Finding {
  if (context === null) return refusalFinding(thrown, 'lotus', null);
  const { folder, binary } = context;
  const isClosed = errorText(thrown).includes('ECONNREFUSED');
  const imports = isImporting(folder) || readRenewalNote(folder)?.stage === 'import';
  if (isClosed && programOf(binary) === 'lotus' && imports) {
    const text = "it is importing its chain and opens its API afterwards; see 'daemon logs lotus'";
    throw new AgentError('unavailable', text, { cause: thrown });
  }
  return refusalFinding(thrown, 'lotus', null, join(folder, 'token'));
}

/** A starting node may write its token between our reading of that file and our call. */
function checkToken(client: DaemonClient, context: DaemonContext | null): void {
  if (context === null) return;
  const { authorization } = endpointOf(programOf(context.binary), context);
  if (authorization !== null && authorization !== client.authorization)
    throw new AgentError('unavailable', 'it has just written its token');
}

export function createLotus(): DaemonAdapter & BinaryChoice {
  /** Another process, address or token comes with another client. */
  const sessions = new WeakMap<DaemonClient, Session>();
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
    const session = sessions.get(client) ?? createSession(client);
    sessions.set(client, session);
    const opened = await session.open(signal).catch((thrown) => unansweredFinding(thrown, context));
    checkToken(client, context);
    if (!('rpc' in opened)) return opened;
    const { rpc, head } = opened;
    const known = await session.stock(rpc);
    const probe = await probeLotus(rpc, head, { ...known, nowS: Math.floor(Date.now() / 1000) });
    const found = lotusFinding(probe, known, `${client.url}/rpc/v1`);
    // A node that is behind does not know the current nonces.
    const gaps = probe.sync.status === 'synced' ? await session.nonceGaps(rpc, known) : [];
    const finding: Finding = { ...found, problems: [...found.problems, ...gaps] };
    if (context !== null && probe.height !== null) await noteHeight(context.folder, probe.height);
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
    mend: prepareStore,
    storedBytesIn: storeBytesOf,
    prepare: (context) => {
      firstHeight = null;
      return prepareNode(context);
    },
    endpoint: (context) => endpointOf(programOf(context.binary), context),
    check,
    shutdown: null,
    classify: ({ logTail }) => knownTexts.find(([pattern]) => pattern.test(logTail))?.[1] ?? null,
    lockFile: ({ folder }) => join(folder, 'repo.lock'),
    sockets: () => [],
  };
}
