/**
 * The line format of the event history. Each line holds one event and a hash that covers the
 * previous line's hash, so that a change or a gap is detected.
 */
import { hash as digest } from 'node:crypto';
import { z } from 'zod';

export interface StoredEvent {
  readonly seq: number;
  /** RFC 3339. */
  readonly at: string;
  readonly type: string;
  readonly data: Record<string, unknown>;
}

export const hashStart = '0'.repeat(64);

const lineSchema = z.object({
  seq: z.int().min(1),
  at: z.string(),
  type: z.string(),
  data: z.record(z.string(), z.unknown()),
  hash: z.string().length(64),
});

const chain = (previous: string, body: string): string =>
  digest('sha256', `${previous}|${body}`, 'hex');

export interface ReadLine {
  readonly event: StoredEvent;
  readonly hash: string;
  /** Whether the hash follows from the line before. */
  readonly chained: boolean;
}

/** `,"hash":"…"}` at the end of a line; what is before it, closed by a brace, is the event. */
const hashTextBytes = 75;

/** A line, or null unless it is whole. `previous` is null where the line before is not known. */
export function readLine(line: string, previous: string | null): ReadLine | null {
  let value: unknown;
  try {
    value = JSON.parse(line);
  } catch (thrown) {
    if (thrown instanceof SyntaxError) return null;
    throw thrown;
  }
  const parsed = lineSchema.safeParse(value);
  if (!parsed.success) return null;
  const { hash, ...event } = parsed.data;
  const body = `${line.slice(0, -hashTextBytes)}}`;
  return { event, hash, chained: previous === null || hash === chain(previous, body) };
}

export interface Waiting {
  readonly seq: number;
  readonly body: string;
}

/** The lines of events that follow the line with this hash, and the hash of the last one. */
export function eventLinesOf(
  events: readonly Waiting[],
  after: string,
): { text: string; hash: string } {
  let [text, hash] = ['', after];
  for (const { body } of events) {
    hash = chain(hash, body);
    text += `${body.slice(0, -1)},"hash":"${hash}"}\n`;
  }
  return { text, hash };
}
