/**
 * The output streams and environment of a command; tests replace them. Results go to `out`, and
 * progress, notices and errors to `err`, so that a pipe sees only results.
 */
import { once } from 'node:events';
import { type Terminal, wrapText } from './terminal.ts';

export interface Io extends Terminal {
  out(text: string): void;
  err(text: string): void;
  /** Whether `err` is a terminal; only then are progress bars drawn. */
  readonly watched: boolean;
}

export const processIo: Io = {
  out: (text) => void process.stdout.write(text),
  err: (text) => {
    const isNotice = process.stderr.isTTY && text.startsWith('bellwether: ');
    process.stderr.write(isNotice ? wrapText(text) : text);
  },
  watched: process.stderr.isTTY === true,
  screen: process.stdout.isTTY ? process.stdout : undefined,
  env: process.env,
};

/** False if the command runs inside another program, whose heap it must leave alone. */
export const ownsProcess = (io: Io): boolean => io === processIo;

/** Resolves once standard output has room, so that a slow reader bounds what is held in memory. */
export async function drained(): Promise<void> {
  if (process.stdout.writableNeedDrain) await once(process.stdout, 'drain');
}
