import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test, vi } from 'vitest';
import { createAddressBook } from '../../../../src/node/membership/address-book.ts';
import { createDirectory } from '../../../../src/node/replica/peer-directory.ts';
import { type Certificate, rankOf, rightsOf } from '../../../../src/wire/member.ts';

const certificate = (name: string): Certificate => ({
  peerId: name,
  name,
  role: 'master',
  rank: rankOf('master'),
  zone: 'z',
  ...rightsOf('master', true),
});

test('the next start knows where everybody was, this node too, however often it has moved', async () => {
  const dir = await mkdtemp(join(tmpdir(), 'bellwether-book-'));
  const failures: string[] = [];
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  /** One run at this address that hears where b is; answers what it knew at its start. */
  async function run(own: string, b: string): Promise<readonly string[]> {
    const directory = createDirectory('a', () => certificate('a'));
    const book = createAddressBook({
      dir,
      own: () => [`${own}/p2p/a`],
      onFailure: (text) => failures.push(text),
    });
    const places = await book.start(directory);
    const members = [certificate('a'), certificate('b')];
    directory.setConfiguration({ members, voters: ['a', 'b'], outgoing: null });
    directory.hint('b', [`${b}/p2p/b`]);
    vi.runAllTimers();
    await book.stop();
    return [...places].sort();
  }
  try {
    const [first, second, third] = [1, 2, 3].map((host) => `/ip4/10.0.0.${host}/tcp/1`);
    expect(await run(`${first}`, `${second}`)).toEqual([]);
    expect(await run(`${third}`, `${second}`)).toEqual([first, second]);
    expect(await run(`${third}`, `${second}`)).toEqual([first, second, third]);
    expect(failures).toEqual([]);
  } finally {
    vi.useRealTimers();
    await rm(dir, { recursive: true });
  }
});
