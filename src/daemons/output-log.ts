/**
 * Reads a daemon's output, which is kept in at most four files, and masks credentials in it. A
 * shell loop beside the daemon (launch-script.ts) holds the pipe and writes the files. Output
 * therefore survives the agent, never blocks the daemon, and stays bounded while no agent runs. A
 * cursor holds an inode and an offset, so it survives rotation.
 */
import { open, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { systemCode } from '#base/error.ts';
import { hideUrlSecrets } from '#base/secrets.ts';

/** A file is rotated once it reaches this size. */
export const fileBytesSoft = 1024 * 1024;
/** One iteration of the shell loop appends at most this many blocks. */
export const batchBlocks = 256;
export const batchBlockBytes = 4096;
export const filesKept = 4;
/** All files of one daemon together, whatever it prints. */
export const outputBytesMax = filesKept * (fileBytesSoft + batchBlocks * batchBlockBytes);

const readBytesMax = 512 * 1024;
const name = 'output.log';

export interface OutputPart {
  readonly lines: readonly string[];
  /** Where the next read continues. */
  readonly cursor: string;
}

export interface OutputLog {
  /** The newest lines, oldest first. */
  tail(lines: number): Promise<OutputPart>;
  /** The lines after `cursor`; what has been dropped meanwhile is passed over. */
  after(cursor: string, lines: number): Promise<OutputPart>;
}

interface Part {
  readonly path: string;
  readonly inode: string;
  readonly bytes: number;
}

/** The files that are there, oldest first. */
async function partsIn(folder: string): Promise<Part[]> {
  const parts: Part[] = [];
  for (let i = filesKept - 1; i >= 0; i--) {
    const path = join(folder, i === 0 ? name : `${name}.${i}`);
    try {
      const { ino, size } = await stat(path);
      parts.push({ path, inode: String(ino), bytes: size });
    } catch (thrown) {
      if (systemCode(thrown) !== 'ENOENT') throw thrown;
    }
  }
  return parts;
}

async function readRange(path: string, from: number, to: number): Promise<string> {
  if (to <= from) return '';
  const file = await open(path, 'r');
  try {
    const buffer = Buffer.alloc(to - from);
    const { bytesRead } = await file.read(buffer, 0, buffer.length, from);
    return buffer.subarray(0, bytesRead).toString('utf8');
  } finally {
    await file.close();
  }
}

const cursorAt = (part: Part | undefined, offset: number): string =>
  part === undefined ? '0:0' : `${part.inode}:${offset}`;

/** Only whole lines; `rest` is what has no end yet. */
function wholeLines(text: string): { lines: string[]; rest: string } {
  const lines = text.split('\n');
  const rest = lines.pop() ?? '';
  return { lines, rest };
}

/** A progress bar redraws itself after carriage returns. Only its last state is shown. */
const shownLine = (line: string): string =>
  hideUrlSecrets(line.split('\r').findLast((part) => part.trim() !== '') ?? '');

export function createOutputLog(folder: string): OutputLog {
  async function tail(count: number): Promise<OutputPart> {
    const parts = await partsIn(folder);
    const newest = parts.at(-1);
    let text = '';
    for (const part of [...parts].reverse()) {
      const from = Math.max(0, part.bytes - (readBytesMax - text.length));
      text = (await readRange(part.path, from, part.bytes)) + text;
      if (text.length >= readBytesMax || text.split('\n').length > count) break;
    }
    const { lines, rest } = wholeLines(text);
    const shown = rest === '' ? lines : [...lines, rest];
    const newestLines = shown.slice(-count).map(shownLine);
    return { lines: newestLines, cursor: cursorAt(newest, newest?.bytes ?? 0) };
  }

  async function after(cursor: string, count: number): Promise<OutputPart> {
    const [inode = '', offsetText = '0'] = cursor.split(':');
    const parts = await partsIn(folder);
    const at = parts.findIndex((part) => part.inode === inode);
    const lines: string[] = [];
    let next = cursor;
    for (const part of parts.slice(Math.max(0, at))) {
      const start = part.inode === inode ? Math.min(Number(offsetText), part.bytes) : 0;
      const end = Math.min(part.bytes, start + readBytesMax);
      const found = wholeLines(await readRange(part.path, start, end));
      const taken = found.lines.slice(0, count - lines.length);
      lines.push(...taken);
      const readBytes = Buffer.byteLength(taken.map((line) => `${line}\n`).join(''));
      // A line that fills a whole read is skipped, or the cursor would never get past it.
      const isEndless = found.lines.length === 0 && end < part.bytes;
      next = cursorAt(part, isEndless ? end : start + readBytes);
      if (lines.length >= count || end < part.bytes) break;
    }
    return { lines: lines.map(shownLine), cursor: next };
  }

  return { tail, after };
}
