/**
 * Takes the keys of removed machines. The leader rotates the network key once for all removals so
 * far, and retires the old keys when nobody needs them. No removal waits for that.
 */
import { z } from 'zod';
import type { Ms, PeerId } from '#base/brand.ts';
import { asAgentError } from '#base/error.ts';
import type { Answer } from '#base/wire/answers/answer.ts';
import type { Command } from '#base/wire/cluster/command.ts';
import { reservedPrefix } from '#base/wire/reserved-keys.ts';
import { defineRow } from '#base/wire/row.ts';
import type { CatalogQuery } from '#cluster/log/api.ts';
import type { KeyRotationOperations, NetworkKeyOperations } from './api.ts';

/** Removals that follow each other this closely share a rotation. */
const settleMs: Ms = 5000;
/** The key's owner in `network-key ls`. Only such a key ends the older ones by itself. */
export const removalOwner = 'removal';

/** A row for each machine that was removed with `--keep-key`, by its peer id. */
const keptRows = defineRow(`${reservedPrefix}key-kept/`, z.object({}));

export interface KeyExposure {
  /** The fingerprint of the network key that this node sends. */
  readonly key: string;
  /** The removed machines that have the present key, and could use it. */
  readonly due: readonly PeerId[];
  /** Those that were removed before that key was made. */
  readonly covered: readonly PeerId[];
  readonly hasPrivateDaemons: boolean;
  /** Why a rotation must be left to the operator, or null. */
  readonly obstacle: string | null;
}

export interface RemovalRotationDeps {
  readonly keys: Pick<NetworkKeyOperations, 'show' | 'rotate' | 'retire'>;
  readonly exposure: () => KeyExposure | null;
  /** The peer id of the member, or else the former member, with this name or peer id. */
  readonly peerOf: (asked: string) => PeerId | null;
  readonly hasOlderKeys: () => boolean;
  /** Whether every member runs a release that expects such rotations. */
  readonly isSupported: () => Promise<boolean>;
  readonly isPaused: () => boolean;
  /** This node leads, may act, and nothing is paused. */
  readonly mayDecide: () => boolean;
  readonly query: CatalogQuery;
  readonly catchUp: () => Promise<void>;
  readonly commit: (command: Command) => Promise<void>;
  readonly nowMs: () => Ms;
  readonly wallMs: () => Ms;
  readonly onFailure: (text: string, error: unknown) => void;
}

export function createRemovalRotation(
  deps: RemovalRotationDeps,
): KeyRotationOperations & { round(): void } {
  let isBusy = false;
  let seen = { due: '', sinceMs: 0 };

  const isKept = async (peer: PeerId): Promise<boolean> =>
    (await deps.query('index.get', keptRows.at(peer))) !== null;

  async function obstacleNow(): Promise<string | null> {
    if (deps.isPaused()) return 'the cluster is paused';
    if (!(await deps.isSupported())) return 'not every member runs release 0.8';
    return deps.exposure()?.obstacle ?? null;
  }

  async function isRotationDue(): Promise<boolean> {
    const { due = [] } = deps.exposure() ?? {};
    if (due.join() !== seen.due) seen = { due: due.join(), sinceMs: deps.nowMs() };
    if (due.length === 0 || deps.nowMs() - seen.sinceMs < settleMs) return false;
    const kept = await Promise.all(due.map(isKept));
    return kept.includes(false) && (await obstacleNow()) === null;
  }

  /** A join token carries the key of its time, and its machine could not connect without that. */
  async function hasOlderToken(): Promise<boolean> {
    const [newest] = (await deps.query('network-keys.list', {})).keys;
    const { tokens } = await deps.query('tokens.list', {});
    return tokens.some(
      ({ usedBy, expiresAtMs, madeIndex }) =>
        usedBy === null && expiresAtMs > deps.wallMs() && madeIndex < (newest?.atIndex ?? 0),
    );
  }

  async function mayRetire(): Promise<boolean> {
    const { keys, sending, next, members } = await deps.keys.show();
    const owner = keys.find(({ fingerprint }) => fingerprint === sending)?.by;
    const isFollowed = next === null && members.every(({ follows }) => follows);
    return owner === removalOwner && isFollowed && !(await hasOlderToken());
  }

  async function decide(): Promise<void> {
    if (deps.hasOlderKeys() && (await mayRetire()))
      await deps.keys.retire({ owner: removalOwner, force: false });
    if (!(await isRotationDue())) return;
    // The log may have a newer key than the one that this node has taken so far.
    await deps.catchUp();
    const { sending, next } = await deps.keys.show();
    if (next !== null || sending !== deps.exposure()?.key) return;
    if (await isRotationDue()) await deps.keys.rotate(removalOwner);
  }

  return {
    keep: async (asked, isWanted) => {
      const peer = deps.peerOf(asked);
      if (peer !== null && isWanted !== (await isKept(peer)))
        await deps.commit(keptRows.write(peer, isWanted ? {} : null));
    },
    outlook: async ({ peerId, isRevoked, keepKey }): Promise<Answer<'KeyRotation'>> => {
      const { hasPrivateDaemons = false, covered = [] } = deps.exposure() ?? {};
      if (!(isRevoked || hasPrivateDaemons) || covered.includes(peerId))
        return { state: 'needless', why: null };
      if (keepKey) return { state: 'kept', why: null };
      const why = await obstacleNow();
      return { state: why === null ? 'due' : 'blocked', why };
    },
    round: () => {
      if (isBusy || !deps.mayDecide()) return;
      isBusy = true;
      decide()
        .catch((error: unknown) => {
          // A rotation is under way, or a member has not reported yet. The next round asks again.
          if (asAgentError(error).code !== 'conflict')
            deps.onFailure('the network key was not rotated after a removal', error);
        })
        .finally(() => {
          isBusy = false;
        });
    },
  };
}
