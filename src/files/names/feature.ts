/**
 * The operations on names, as the APIs receive them, and their rounds. The code of edits and the
 * IPNS libraries are loaded by the first operation that needs them.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import type { Ms } from '#base/brand.ts';
import type { Rights } from '#cluster/access/api.ts';
import type { NetworkService } from '#content/transfer/network/network-service.ts';
import type { Turn } from '../pins/api.ts';
import { bound } from '../pins/bound.ts';
import { needing } from '../pins/rights.ts';
import { expireEveryMs, type Round, releaseEveryMs } from '../pins/rounds.ts';
import type { NameDeps } from './api.ts';
import { addVersion, moveName, type NameChange, removeName, unfollow } from './changes.ts';
import { createSettingsReader } from './edit-settings.ts';
import type { Edits } from './edits.ts';
import { diffOf, historyAt, historyOf, ruleConflictOf } from './history.ts';
import { moveKey, removeKey } from './ipns/key-changes.ts';
import type { IpnsPublication } from './ipns/publish.ts';
import { createIpnsSources } from './ipns/sources.ts';
import { createNameUpkeep } from './ipns/upkeep.ts';
import { createOldVersions } from './old-versions.ts';
import { releaseOldVersions } from './releases.ts';
import { strandedOf } from './survivors.ts';
import { createTicketExpiry } from './ticket-expiry.ts';

const signEveryMs: Ms = 500;
const exchangeEveryMs: Ms = 5000;

interface NameOptions {
  /** The trustless gateways that may be asked for IPNS records. */
  readonly gateways: readonly string[];
  /** null if this node fetches nothing from the IPFS network. */
  readonly dht: NetworkService | null;
  readonly stop: AbortSignal;
  readonly onFailure: (error: unknown) => void;
}

export type NameOperations = ReturnType<typeof createNames>['operations'];

export function createNames(deps: NameDeps, { gateways, dht, stop, onFailure }: NameOptions) {
  const sources = createIpnsSources(deps, gateways, stop, dht);
  const keys = () => import('./ipns/keys.ts');
  const outsideRequest = AsyncLocalStorage.snapshot();
  let editing: Promise<Edits> | undefined;
  let loadedEdits: Edits | undefined;
  let turns = 0;
  function edits(): Promise<Edits> {
    editing ??= import('./edits.ts').then(({ createEdits }) => {
      loadedEdits = createEdits(deps, stop, outsideRequest);
      return loadedEdits;
    });
    return editing;
  }
  function turnOf(name: string): Turn {
    turns += 1;
    const turn = { name, id: String(turns) };
    return {
      take: async () => (await edits()).takeTurn(turn),
      end: () => loadedEdits?.endTurn(turn),
    };
  }
  const records = () => import('./ipns/publish.ts');

  const upkeep = createNameUpkeep(deps, { sources, stop, onFailure });
  const rounds: Round[] = [
    {
      name: 'release-old-versions',
      run: () => releaseOldVersions(deps),
      everyMs: releaseEveryMs,
      needsLead: true,
    },
    { name: 'expire-edit-tickets', run: createTicketExpiry(deps), everyMs: expireEveryMs },
    { name: 'sign-ipns-records', run: upkeep.sign, everyMs: signEveryMs },
    { name: 'put-ipns-records-to-kubo', run: upkeep.putToKubo, everyMs: exchangeEveryMs },
    { name: 'follow-ipns-names', run: upkeep.follow, everyMs: exchangeEveryMs },
  ];
  const names = {
    ...bound(deps, {
      history: historyOf,
      historyAt,
      stranded: strandedOf,
      diff: diffOf,
      ruleConflict: ruleConflictOf,
    }),
    oldVersions: createOldVersions(deps),
    move: needing('write', moveName.bind(null, deps)),
    addVersion: needing('write', addVersion.bind(null, deps)),
    remove: needing('write', removeName.bind(null, deps)),
    unfollow: needing('write', unfollow.bind(null, deps)),
    edit: (async (...given) => (await edits()).edit(...given)) as Edits['edit'],
    withSettings: createSettingsReader(deps),
    takeEdits: (async (request) => (await edits()).take(request)) as Edits['take'],
    turnOf,
    serveTurn: (async (request) => (await edits()).serveTurn(request)) as Edits['serveTurn'],
    follow: needing('write', async (change: NameChange & { readonly source: string }) =>
      (await import('./ipns/follow.ts')).followName(deps, sources, change),
    ),
    // Whoever has a name's key controls its IPNS name for good.
    importKey: needing(
      'admin',
      async (change: NameChange, key: { file: Uint8Array; replaces: boolean }) =>
        (await keys()).importKey(deps, change, key),
    ),
    exportKey: needing('admin', async (name: string, timeoutMs: Ms) =>
      (await keys()).exportKey(deps, name, timeoutMs),
    ),
    removeKey: needing('admin', removeKey.bind(null, deps)),
    moveKey: needing('admin', moveKey.bind(null, deps)),
    generateKey: async (caller: Rights, change: NameChange) =>
      (await records()).generateKey(deps, (await edits()).edit, caller, change),
    keys: async () => (await records()).listKeys(deps),
    publish: needing('write', async (wanted: IpnsPublication) =>
      (await records()).publishRecord(deps, wanted),
    ),
    publishedPath: async (name: string) => (await records()).publishedPath(deps, name),
  };
  return {
    operations: { names },
    rounds,
    findings: () => loadedEdits?.findings() ?? [],
    /** Lets the edits that are under way end, while the node can still commit. */
    finishEdits: (): Promise<void> | undefined => editing?.then((loaded) => loaded.finish()),
  };
}
