/** Progress in one line: a bar for bytes, or the step that a command is waiting for. */
import type { Io } from './io.ts';
import { clean, sizeOf } from './table.ts';
import { columns, shortenMiddle } from './terminal.ts';

const drawEveryMs = 100;
const barCharacters = 24;
const figuresCharactersMax = '999.9 MB 999.9 MB/s'.length;

export interface Progress {
  add(bytes: number): void;
  end(): void;
}

/** A line that fills the terminal would wrap, and could not be drawn over. */
export const progressColumns = (): number => (columns() ?? (process.stderr.columns || 80)) - 1;

/** The name gives way to the bar and the figures, and the bar to the figures. */
export function progressLine(
  { name, share, figures }: { name: string; share: number | null; figures: string },
  width: number,
): string {
  const full = Math.round((share ?? 0) * barCharacters);
  const hasBar = share !== null && width >= 2 * barCharacters + figuresCharactersMax;
  const bar = hasBar ? `[${'#'.repeat(full)}${'.'.repeat(barCharacters - full)}] ` : '';
  const shown = shortenMiddle(
    clean(name),
    Math.max(1, width - bar.length - figuresCharactersMax - 1),
  );
  return shortenMiddle(`${shown} ${bar}${figures}`, width);
}

export interface StatusLine {
  /** `detail` changes often, so only a terminal shows it. */
  show(step: string, detail?: string): void;
  /** Erases the line, so that other output can follow. */
  end(): void;
}

/** One redrawn line on a terminal. Anywhere else, each step is printed once. */
export function createStatusLine(io: Io): StatusLine {
  const startedMs = performance.now();
  let lastStep = '';
  let drawn = '';
  function draw(text: string): void {
    if (text !== drawn) io.err(`\r\x1b[K${text}`);
    drawn = text;
  }
  return {
    show(step, detail) {
      const seconds = Math.floor((performance.now() - startedMs) / 1000);
      const text = `${step}${detail ? `: ${detail}` : ''} (${seconds} s)`;
      if (io.watched) draw(shortenMiddle(clean(text), progressColumns()));
      else if (step !== lastStep) io.err(`${clean(step)} ...\n`);
      lastStep = step;
    },
    end: () => draw(''),
  };
}

const amountAndRate = (bytes: number, tookMs: number): string =>
  `${sizeOf(bytes)} ${sizeOf(Math.round((bytes * 1000) / Math.max(1, tookMs)))}/s`;

/** A bar that is drawn only on a terminal, and at most ten times a second. */
export function createProgressBar(
  io: Io,
  name: string,
  bytesTotal: number | null,
  figuresOf = amountAndRate,
): Progress {
  if (!io.watched) return { add: () => undefined, end: () => undefined };
  const startedMs = performance.now();
  let bytes = 0;
  let drawnMs = 0;
  return {
    add(more) {
      bytes += more;
      const nowMs = performance.now();
      if (nowMs - drawnMs < drawEveryMs) return;
      drawnMs = nowMs;
      const figures = figuresOf(bytes, nowMs - startedMs);
      const share = bytesTotal ? Math.min(1, bytes / bytesTotal) : null;
      io.err(`\r\x1b[K${progressLine({ name, share, figures }, progressColumns())}`);
    },
    end: () => io.err('\r\x1b[K'),
  };
}
