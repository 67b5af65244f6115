/**
 * Where a follower reads its configuration from at every start: a URL in its `service.json`. It may
 * carry a token, and everybody on a machine can read the arguments of a program. So `init` is given
 * an address that says nothing, and the real one goes into the file, which only its owner reads.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { z } from 'zod';
import { writeDurably } from '../../system/durable-file.ts';
import { CauseError } from '../cause.ts';

/** What `init` is given; it only writes it down. */
export const sourceToCome = 'http://127.0.0.1/';

const sourceSchema = z.looseObject({ source: z.string() });

/** null: a person wrote the configuration out. */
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
