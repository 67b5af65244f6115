/**
 * Manages the URL in a follower's `service.json`, from which it loads its configuration at every
 * start. The URL may contain a token, and every local user can read a program's arguments. `init`
 * therefore gets a placeholder, and the real URL goes into the file, which only its owner can read.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { z } from 'zod';
import { writeDurably } from '#base/system/durable-file.ts';
import { CauseError } from '../cause.ts';

/** The placeholder for `init`, which stores the URL without fetching it. */
export const sourceToCome = 'http://127.0.0.1/';

const sourceSchema = z.looseObject({ source: z.string() });

/** Returns the URL, or null if an operator wrote a full configuration instead. */
export function readSource(home: string): string | null {
  const file = join(home, 'service.json');
  let value: unknown;
  try {
    value = JSON.parse(readFileSync(file, 'utf8'));
  } catch (cause) {
    throw new CauseError('bad-config', `${file} can't be read`, { cause });
  }
  const parsed = sourceSchema.safeParse(value);
  return parsed.success ? parsed.data.source : null;
}

export const writeSource = (home: string, url: string): Promise<void> =>
  writeDurably(join(home, 'service.json'), `${JSON.stringify({ source: url }, null, 2)}\n`);
