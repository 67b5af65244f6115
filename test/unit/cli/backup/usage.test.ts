/** Command lines on a target that are refused before any agent is asked. */
import { chmodSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { scratchHome } from '../command-line.ts';

test.each([
  ['backup', 2, 'For a target it takes --to TARGET'],
  ['backup ls', 2, 'with --from TARGET'],
  ['backup file --to T', 2, 'backup FILE does not take --to'],
  ['backup --to T --with-blocks', 2, 'does not take --with-blocks'],
  ['backup --to T', 2, 'needs --key-file FILE or --ask-passphrase'],
  ['backup --to T --only @a/b', 2, 'takes a whole name'],
  ['backup --to T --limit-rate 20', 2, 'such as 20MB'],
  ['backup ls --from T --key-file K', 3, 'there is no backup in'],
  ['backup ls --from T --key-file /dev/null', 2, 'key file is empty'],
  ['backup schedule --to T --at 25:00', 2, 'such as 02:20'],
  ['backup schedule --to T --keep-for 30', 2, 'with its unit'],
  ['backup schedule --to T --ask-passphrase', 2, 'needs --key-file'],
  ['backup schedule --to T --key-file K', 2, 'every user can read the key'],
  ['backup schedule --to T --token x', 2, 'process list'],
  ['restore', 2, 'either a backup FILE or --from'],
  ['restore --from T', 2, '--data <folder>'],
  ['restore --from T --yes', 2, 'restore --from does not take --yes'],
  ['restore file --only @a', 2, 'restore FILE does not take --only'],
  ['restore --from T --only @a --missing', 2, 'does not take --only'],
  ['restore --from T --only @a --no-blocks', 2, 'does not take --no-blocks'],
])('%s', async (line, code, why) => {
  const { home, write, run } = scratchHome();
  const paths: Record<string, string> = {
    T: join(home, 'target'),
    K: write('key', 'a passphrase'),
  };
  chmodSync(join(home, 'key'), 0o644);
  const ended = await run(line.split(' ').map((word) => paths[word] ?? word));
  expect(ended).toMatchObject({ code, err: expect.stringContaining(why) });
});
