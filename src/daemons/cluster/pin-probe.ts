/**
 * The pins of a peer, listed beside the looks at it: the list has a line for every pin of the
 * cluster, and ipfs-cluster has none to give while its kubo is away. A look waits for it a moment
 * only. A list that takes long or did not arrive whole leaves the last one standing and is told as
 * a problem: never as fewer pins, and never as silence of a daemon that answers.
 */
import { setTimeout as wait } from 'node:timers/promises';
import type { Ms } from '../../base/brand.ts';
import { errorText } from '../../base/error.ts';
import { withDeadline } from '../../system/deadline.ts';
import type { DaemonClient } from '../daemon-client.ts';

/** `onPart` is called while the list comes: only silence is limited, as pinsets may be large. */
type AskPins<T> = (
  client: DaemonClient,
  own: string,
  signal: AbortSignal,
  onPart: () => void,
) => Promise<T>;

const everyMs: Ms = 3000;
/** Long lists are asked for at most this share of the time. */
const restShare = 9;
/** Before its first line ipfs-cluster reads all pins of its kubo, and says nothing meanwhile. */
const silentMsMax: Ms = 45_000;
const waitMsMax: Ms = 1500;

interface Listed<T> {
  /** As of the last list that arrived whole; null: none has. */
  readonly pins: T | null;
  readonly problems: { code: string; text: string }[];
}

export interface PinProbe<T> {
  look(client: DaemonClient, own: string): Promise<Listed<T>>;
}

export function createPinProbe<T>(ask: AskPins<T>): PinProbe<T> {
  let known: { readonly own: string; readonly url: string; readonly pins: T } | null = null;
  let error: string | null = null;
  let listing: Promise<void> | null = null;
  let dueMs: Ms = Number.NEGATIVE_INFINITY;

  async function list(client: DaemonClient, own: string): Promise<void> {
    const begunMs = performance.now();
    let share = restShare;
    try {
      const pins = await withDeadline(silentMsMax, 'listing the pins', (signal, onPart) =>
        ask(client, own, signal, onPart),
      );
      known = { own, url: client.url, pins };
      error = null;
    } catch (thrown) {
      error = errorText(thrown);
      share = 1;
    }
    const endMs = performance.now();
    dueMs = endMs + Math.max(everyMs, (endMs - begunMs) * share);
    listing = null;
  }

  return {
    look: async (client, own) => {
      const isKnown = (): boolean => known?.own === own && known.url === client.url;
      if (listing === null && (performance.now() >= dueMs || (known !== null && !isKnown())))
        listing = list(client, own);
      if (listing !== null) await Promise.race([listing, wait(waitMsMax, null, { ref: false })]);
      return {
        pins: isKnown() ? (known?.pins ?? null) : null,
        problems: error === null ? [] : [{ code: 'pins-not-listed', text: error }],
      };
    },
  };
}
