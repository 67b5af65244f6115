/** Targets with an abandoned snapshot. Release 0.6 wrote the first, so that has no mark. */
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { scratchHome } from '../unit/cli/command-line.ts';
import { readJson } from './readers.ts';

test.each(['backup-abandoned-1', 'backup-abandoned-2'])(
  '%s restores the live history',
  async (name) => {
    const recording = join(import.meta.dirname, '../fixtures/formats', name);
    const facts = readJson(join(recording, 'target.json')) as Record<
      'passphrase' | 'abandoned' | 'newest',
      string
    >;
    const { home, write, run } = scratchHome();
    const target = join(home, 'target');
    cpSync(join(recording, 'target'), target, { recursive: true });
    const flags = [
      '--data',
      join(home, 'data'),
      '--key-file',
      write('key', facts.passphrase),
      '--json',
    ];
    const { code, out, err } = await run(['restore', '--from', target, ...flags]);
    expect([code, JSON.parse(out).snapshot]).toEqual([0, facts.newest]);
    expect(err).toContain(`${facts.abandoned} is of an abandoned history`);
  },
);
