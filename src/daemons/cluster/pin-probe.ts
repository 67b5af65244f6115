/**
 * Lists a peer's pins in the background of its health probes. The list has a line for every pin of
 * the cluster and is unavailable while kubo is down, so a probe waits for it only briefly. If a
 * listing is slow or incomplete, the previous list stays in effect, and a failure is reported as a
 * problem. It never shows up as fewer pins or as an unresponsive daemon.
 */
import { setTimeout as wait } from 'node:timers/promises';
import type { Ms } from '#base/brand.ts';
import { errorText } from '#base/error.ts';
import { withDeadline } from '#base/system/deadline.ts';
import type { DaemonClient } from '../daemon-client.ts';

/** `onPart` is called as data arrives. Only idle time is limited, as pinsets may be large. */
type AskPins<T> = (
  client: DaemonClient,
  own: string,
  signal: AbortSignal,
  onPart: () => void,
) => Promise<T>;

const everyMs: Ms = 3000;
/** The pause after a listing is at least this multiple of its duration. */
const restShare = 19;
/** Idle timeout. ipfs-cluster reads all of kubo's pins before it sends the first line. */
const silentMsMax: Ms = 45_000;
const waitMsMax: Ms = 1500;

interface Listed<T> {
  /** As of the last list that arrived whole; null: none has. */
  readonly pins: T | null;
  readonly problems: { code: string; text: string }[];
}

export interface PinProbe<T> {
  probe(client: DaemonClient, own: string): Promise<Listed<T>>;
  /** Ends the rest, so that the next listing follows after the least pause. */
  hurry(): void;
}

/** `restMsAfter` returns how long a list stays in effect, unless the probe is hurried. */
export function createPinProbe<T>(
  ask: AskPins<T>,
  restMsAfter: (pins: T, before: T | null) => Ms = () => 0,
): PinProbe<T> {
  let known: { readonly own: string; readonly url: string; readonly pins: T } | null = null;
  let error: string | null = null;
  let listing: Promise<void> | null = null;
  let earliestMs: Ms = Number.NEGATIVE_INFINITY;
  let restEndsMs: Ms = Number.NEGATIVE_INFINITY;
  let isHurried = false;
  /** A restarted daemon comes with another client. */
  let asked: DaemonClient | null = null;

  async function list(client: DaemonClient, own: string): Promise<void> {
    const begunMs = performance.now();
    let share = restShare;
    let restMs: Ms = 0;
    asked = client;
    isHurried = false;
    try {
      const pins = await withDeadline(silentMsMax, 'listing the pins', (signal, onPart) =>
        ask(client, own, signal, onPart),
      );
      restMs = restMsAfter(pins, known?.pins ?? null);
      known = { own, url: client.url, pins };
      error = null;
    } catch (thrown) {
      error = errorText(thrown);
      share = 1;
    }
    const endMs = performance.now();
    earliestMs = endMs + Math.max(everyMs, (endMs - begunMs) * share);
    restEndsMs = endMs + restMs;
    listing = null;
  }

  return {
    hurry: () => {
      isHurried = true;
    },
    probe: async (client, own) => {
      const isKnown = (): boolean => known?.own === own && known.url === client.url;
      const dueMs = isHurried ? earliestMs : Math.max(earliestMs, restEndsMs);
      const isOther = client !== asked || (known !== null && !isKnown());
      if (listing === null && (performance.now() >= dueMs || isOther)) listing = list(client, own);
      if (listing !== null) await Promise.race([listing, wait(waitMsMax, null, { ref: false })]);
      return {
        pins: isKnown() ? (known?.pins ?? null) : null,
        problems: error === null ? [] : [{ code: 'pins-not-listed', text: error }],
      };
    },
  };
}
