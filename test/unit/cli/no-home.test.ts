/** A user with neither $HOME nor an entry in /etc/passwd. */
import { expect, test, vi } from 'vitest';
import { openDataFolder } from '#cluster/datadir/data-folder.ts';
import { commandLine, scratchHome } from './command-line.ts';

vi.mock('node:os', async (original) => ({
  ...(await original<typeof import('node:os')>()),
  homedir: () => {
    throw new Error('A system error occurred: uv_os_homedir returned ENOENT');
  },
}));

test('only a command that uses the home folder needs one', async () => {
  const { home, run } = await commandLine();
  const env = { HOME: undefined, BELLWETHER_TOKEN: undefined };
  expect(await run(['leader'], env)).toMatchObject({ code: 0 });
  expect(await run(['config', 'check', '--data', home], env)).toMatchObject({ code: 0 });
  for (const [argv, text] of [
    [['config', 'check'], 'name a data folder with --data'],
    [['add', '~/f'], '~/f: this user has no home folder'],
  ] as const)
    expect(await run(argv, env)).toMatchObject({ code: 2, err: expect.stringContaining(text) });
});

test('a data folder that cannot be made names --data', () => {
  const file = scratchHome().write('file');
  expect(() => openDataFolder(`${file}/n`)).toThrow(
    /is a file, not a folder; name another with --data$/,
  );
});
