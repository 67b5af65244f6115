/** Repeats a listing until it is interrupted. A failed round is shown, and the next one follows. */
import { setTimeout as wait } from 'node:timers/promises';
import type { Ms } from '#base/brand.ts';
import { reportError } from './connection.ts';
import { exitCodes } from './exit-code.ts';
import type { Io } from './io.ts';

export const watchMsDefault: Ms = 2000;
const watchMsMin: Ms = 200;

/** Cuts the text to the terminal. Wrapping is off meanwhile, so that drawing never scrolls. */
function frameOf(text: string): string {
  const { rows } = process.stdout;
  const lines = text.trimEnd().split('\n');
  const shown = lines.slice(0, rows > 1 ? rows - 1 : undefined).map((line) => `\x1b[2K${line}\n`);
  return `\x1b[?7l\x1b[H${shown.join('')}\x1b[J\x1b[?7h`;
}

/** Exits on `q`. Reading single keys turns Ctrl-C into a key too. Returns what ends the reading. */
function readKeys(): () => void {
  const { stdin } = process;
  if (!stdin.isTTY) return () => undefined;
  const stop = (): void => void stdin.setRawMode(false).pause();
  stdin.setRawMode(true).on('data', (keys) => {
    const isInterrupt = keys.includes('\x03');
    if (!isInterrupt && !keys.includes('q')) return;
    stop();
    if (isInterrupt) process.kill(process.pid, 'SIGINT');
    else process.exit(exitCodes.ok);
  });
  return stop;
}

/** A terminal is redrawn. A pipe gets the output again whenever it has changed. */
export async function watch(
  io: Io,
  { everyMs, json }: { readonly everyMs: Ms; readonly json: boolean },
  round: (io: Io) => Promise<void>,
): Promise<number> {
  const redraws = !json && process.stdout.isTTY === true;
  const stopReading = redraws ? readKeys() : null;
  for (let last: string | null = null; ; await wait(Math.max(watchMsMin, everyMs))) {
    let text = '';
    const keep = (more: string): void => {
      text += more;
    };
    const kept = { ...io, out: keep, err: json ? io.err : keep, watched: false };
    const exit = await round(kept).then(
      () => exitCodes.ok,
      (thrown: unknown) => reportError(thrown, kept, json),
    );
    // Repeating the command does not help after a usage error or a refusal.
    const isFinal = exit === exitCodes.usage || exit === exitCodes.refused;
    if (redraws && !isFinal)
      io.out(frameOf(`${new Date().toTimeString().slice(0, 8)}  q ends\n\n${text}`));
    else if (text !== last) io.out(last === null || json ? text : `\n${text}`);
    if (isFinal) {
      stopReading?.();
      return exit;
    }
    last = text;
  }
}
