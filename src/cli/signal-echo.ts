/**
 * Counts one signal once. Under a launcher (main.ts), a signal to the process group or to every
 * process of a service arrives twice: directly, and passed on. Node does not tell the sender.
 */
import type { Ms } from '../base/brand.ts';

const echoMsMax: Ms = 1000;

type Listener = (signal: NodeJS.Signals) => void;

const hasLauncher = (): boolean =>
  process.env.BELLWETHER_LAUNCHER === `${process.ppid} ${process.pid}`;

/** Under a launcher, drops one repeat of a signal that comes within a second. */
export function withoutEchoes(listener: Listener): Listener {
  const echoEndsMs = new Map<NodeJS.Signals, Ms>();
  return (signal) => {
    const isEcho = performance.now() < (echoEndsMs.get(signal) ?? 0);
    echoEndsMs.delete(signal);
    if (isEcho) return;
    listener(signal);
    if (hasLauncher()) echoEndsMs.set(signal, performance.now() + echoMsMax);
  };
}
