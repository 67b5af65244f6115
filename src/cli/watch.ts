/** Repeats a listing until it is interrupted. A failed round is shown, and the next one follows. */
import { setTimeout as wait } from 'node:timers/promises';
import type { Ms } from '../base/brand.ts';
import { reportError } from './connection.ts';
import { exitCodes } from './exit-code.ts';
import type { Io } from './io.ts';

export const watchMsDefault: Ms = 2000;
const watchMsMin: Ms = 200;

/** Cuts the text to the terminal, so that drawing it never scrolls. */
function frameOf(text: string): string {
  const { rows, columns } = process.stdout;
  const lines = text.trimEnd().split('\n');
  const shown = lines.slice(0, rows > 1 ? rows - 1 : undefined);
  const cut = shown.map((line) => line.slice(0, columns > 0 ? columns - 1 : undefined));
  return `\x1b[H${cut.join('\x1b[K\n')}\x1b[K\n\x1b[J`;
}

/** A terminal is redrawn. A pipe gets the output again whenever it has changed. */
export async function watch(
  io: Io,
  { everyMs, json }: { readonly everyMs: Ms; readonly json: boolean },
  round: (io: Io) => Promise<void>,
): Promise<number> {
  const redraws = !json && process.stdout.isTTY === true;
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
    // Waiting cures neither of these.
    const isFinal = exit === exitCodes.usage || exit === exitCodes.refused;
    if (redraws && !isFinal)
      io.out(frameOf(`${new Date().toLocaleTimeString()}  Ctrl-C ends\n\n${text}`));
    else if (text !== last) io.out(last === null || json ? text : `\n${text}`);
    if (isFinal) return exit;
    last = text;
  }
}
