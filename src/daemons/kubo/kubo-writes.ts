/**
 * Judges whether kubo can still pin. Its LevelDB keeps the first write error until kubo restarts,
 * and all reads go on working. The agent's own pins are the evidence. A managed kubo also gets a
 * trial pin, but only after a failed pin or a full disk, so a resting kubo is never written to.
 */
import type { Ms } from '#base/brand.ts';
import { errorText } from '#base/error.ts';
import { withDeadline } from '#base/system/deadline.ts';
import { type Problem, stuck } from '../api.ts';
import type { DaemonClient } from '../daemon-client.ts';
import { roomBytesMin } from '../start-conditions.ts';
import { addPin, removePin, writeErrorIn } from './kubo-pins.ts';

/** The inline raw block `trial`. */
const trialCid = 'bafkqabluojuwc3a';
const trialEveryMs: Ms = 5000;
const trialMsMax: Ms = 30_000;
const fullBytes = 1024 * 1024;
/** A copy that fails is tried again within this time. Without a new failure, nothing is known. */
const lastsMs: Ms = 360_000;

export interface KuboWrites {
  /** Takes the disk error of a pin, or null after a success or a restart. */
  note(error: string | null): void;
  /** `freeBytes` is the room on a managed kubo's disk, and null for an external kubo. */
  problem(client: DaemonClient, freeBytes: number | null): Problem | null;
}

export function createKuboWrites(nowMs: () => Ms = () => performance.now()): KuboWrites {
  let failure: { readonly error: string; readonly atMs: Ms } | null = null;
  let wasFull = false;
  let trialAtMs: Ms = 0;

  function note(error: string | null): void {
    failure = error === null ? null : { error, atMs: nowMs() };
  }

  async function tryPin(client: DaemonClient): Promise<void> {
    trialAtMs = Number.POSITIVE_INFINITY;
    try {
      await withDeadline(trialMsMax, 'a trial pin', async (signal) => {
        await addPin(client, trialCid, { name: 'bellwether-trial', direct: true }, signal);
        await removePin(client, trialCid, signal);
      });
      wasFull = false;
      note(null);
    } catch (thrown) {
      // Any other failure, such as a wait for the garbage collection, proves nothing.
      const error = writeErrorIn(errorText(thrown));
      if (error !== null) note(error);
    }
    trialAtMs = nowMs() + trialEveryMs;
  }

  function problem(client: DaemonClient, freeBytes: number | null): Problem | null {
    if (failure !== null && nowMs() - failure.atMs > lastsMs) failure = null;
    if (freeBytes !== null && freeBytes < (failure === null ? fullBytes : roomBytesMin)) {
      wasFull = true;
      return { code: 'unwritable', text: 'its disk is full' };
    }
    const isManaged = freeBytes !== null;
    if (isManaged && (wasFull || failure !== null) && nowMs() >= trialAtMs) void tryPin(client);
    if (failure === null) return null;
    // On a read-only disk kubo still serves its blocks, but would not start again.
    const isCurable = isManaged && !failure.error.startsWith('read-only');
    const text = `it takes no pin since a write failed with "${failure.error}"`;
    return { code: isCurable ? stuck : 'unwritable', text };
  }

  return { note, problem };
}
