/**
 * Derives a Filecoin node's sync status from the age of its head, and from the active syncs (Lotus)
 * or the sync status (Forest). A node is synced if no active sync is behind and its head is within
 * a few epochs of now.
 */

import { syncedEpochsMax } from '#base/wire/fleet/chain-report.ts';
import type { DaemonPhase } from '../supervise/api.ts';

export type SyncStatus = 'synced' | 'syncing' | 'checking' | 'error';

const stageErrored = 5;
const workingStages = new Set([1, 2, 3, 6]);

export interface ActiveSync {
  readonly stage: number;
  /** How far this sync has come. */
  readonly height: number;
  readonly targetHeight: number | null;
}

export interface SyncProbe {
  /** null: the head is not known yet. */
  readonly head: { readonly height: number; readonly timestampS: number } | null;
  /** null: the node has no such method. */
  readonly activeSyncs: readonly ActiveSync[] | null;
  /** Forest's sync status; null: not reported. */
  readonly forestStatus: string | null;
  /** Forest's progress message while it downloads a snapshot; its head stands still meanwhile. */
  readonly download: string | null;
  /** Epochs behind by the node's own count; null: unknown. */
  readonly behind: number | null;
  readonly blockDelayS: number;
  readonly nowS: number;
}

export interface SyncView {
  readonly status: SyncStatus;
  readonly phase: DaemonPhase;
  /** Changes while the node makes progress in this phase. */
  readonly progress: string | null;
  readonly headAgeS: number | null;
  readonly epochsBehind: number | null;
}

export function syncViewOf(probe: SyncProbe): SyncView {
  const { head, forestStatus, download } = probe;
  if (head === null)
    return {
      status: 'checking',
      phase: 'idle',
      progress: null,
      headAgeS: null,
      epochsBehind: null,
    };
  const headAgeS = Math.max(0, probe.nowS - head.timestampS);
  const epochsBehind = Math.max(probe.behind ?? 0, Math.floor(headAgeS / probe.blockDelayS));
  const working = (probe.activeSyncs ?? []).filter(({ stage }) => workingStages.has(stage));
  const far = working.filter(
    ({ targetHeight }) => targetHeight === null || targetHeight - head.height > syncedEpochsMax,
  );
  const there = epochsBehind <= syncedEpochsMax;
  const failed =
    forestStatus === 'Error' ||
    (working.length === 0 && (probe.activeSyncs?.at(-1)?.stage ?? 0) === stageErrored);
  // A state migration blocks the syncs near the head, and Lotus queues later heads behind them.
  const loads =
    download !== null ||
    (!there &&
      (working.length > 0 || forestStatus === 'Initializing' || forestStatus === 'Syncing'));
  // With a clock that is far behind, the head's age says nothing.
  const isDated = head.timestampS - probe.nowS <= syncedEpochsMax * probe.blockDelayS;
  const status = there && isDated && far.length === 0 ? 'synced' : failed ? 'error' : 'syncing';
  const steps = download ?? far.map(({ stage, height }) => `${stage}:${height}`).join(' ');
  return {
    status,
    phase: loads ? 'downloading' : 'following',
    progress: loads ? `${head.height} ${steps}`.trim() : String(head.height),
    headAgeS,
    epochsBehind,
  };
}
