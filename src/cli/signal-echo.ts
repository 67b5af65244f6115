/**
 * Counts one signal once. `timeout` and a closing terminal each deliver one stop twice: to the
 * process, and to its group. Node does not tell the sender.
 */
import type { Ms } from '#base/brand.ts';

const echoMsMax: Ms = 1000;

type Listener = (signal: NodeJS.Signals) => void;

/** Drops the repeats of a signal that come within a second. */
export function withoutEchoes(listener: Listener): Listener {
  const echoEndsMs = new Map<NodeJS.Signals, Ms>();
  return (signal) => {
    if (performance.now() < (echoEndsMs.get(signal) ?? 0)) return;
    listener(signal);
    echoEndsMs.set(signal, performance.now() + echoMsMax);
  };
}
