import { createHash } from 'node:crypto';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { withRepository } from '#cli/backup/target-options.ts';
import type { Io } from '#cli/io.ts';
import { normalised, spellingsOf } from '#cli/passphrase.ts';
import { openOrInitRepository } from '#files/backup/repository.ts';
import { openTarget } from '#files/backup/targets/open-target.ts';
import { scratchHome } from './command-line.ts';

const words = 'grüne Wiese 42';
const utf8 = Buffer.from(words);
const utf16 = Buffer.from(`\ufeff${words}\r\n`, 'utf16le');
const windows = Buffer.from(`${words}\r\n`, 'latin1');

test('something new is sealed with the words in UTF-8, however they were saved', () => {
  for (const saved of [utf8, utf16, Buffer.from(utf16).swap16(), windows])
    expect(spellingsOf(normalised(saved))[0]).toEqual(utf8);
});

test('random bytes stand only for themselves', () => {
  for (let seed = 0; seed < 1000; seed++) {
    const bytes = createHash('sha256').update(`${seed}`).digest();
    expect(spellingsOf(bytes)).toEqual([bytes]);
  }
});

test.each([
  ['UTF-8', utf8],
  ['UTF-16', utf16],
  ['Windows-1252', windows],
])(
  'a target that was sealed with bytes in %s opens with its words in any form',
  async (_, passphrase) => {
    const { home, write } = scratchHome();
    const from = join(home, 'target');
    const clusterId = 'a'.repeat(32);
    await openOrInitRepository(await openTarget(from, {}), {
      passphrase,
      clusterId,
      workFactor: 2,
    });
    function open(key: Buffer): Promise<string> {
      write('key', key);
      const io = { env: { XDG_CACHE_HOME: home } } as unknown as Io;
      return withRepository(
        { from, keyFile: join(home, 'key') },
        io,
        async ({ repository }) => repository.clusterId,
      );
    }
    for (const key of [utf8, utf16, windows]) expect(await open(key)).toBe(clusterId);
    await expect(open(Buffer.from('grune Wiese 42'))).rejects.toThrow('does not open');
  },
);
