import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { type Certificate, rankOf, rightsOf } from '#base/wire/cluster/member.ts';
import { createAddressBook } from '#cluster/membership/address-book.ts';
import { createDirectory } from '#cluster/replica/peer-directory.ts';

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

/** A started book whose delay never ends. `b` votes, and `c` does not. */
async function withoutDelay() {
  const dir = await mkdtemp(join(tmpdir(), 'bellwether-book-'));
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  const directory = createDirectory('a', () => certificate('a'));
  const book = createAddressBook({ dir, own: () => [], onFailure: expect.unreachable });
  onTestFinished(async () => {
    vi.useRealTimers();
    await book.stop();
    await rm(dir, { recursive: true });
  });
  await book.start(directory);
  const members = ['a', 'b', 'c'].map(certificate);
  directory.setConfiguration({ members, voters: ['a', 'b'], outgoing: null });
  const saved = () => readFile(join(dir, 'addresses.json'), 'utf8').catch(() => '');
  return { directory, book, saved };
}

test("a voter's first address is saved without the delay", async () => {
  const { directory, saved } = await withoutDelay();
  directory.hint('b', ['/ip4/10.0.0.2/tcp/1/p2p/b']);
  expect(vi.getTimerCount()).toBe(0);
  vi.useRealTimers();
  await expect.poll(saved, { timeout: 30_000 }).toContain('10.0.0.2');
});

test('a stop saves the addresses that still wait for the delay', async () => {
  const { directory, book, saved } = await withoutDelay();
  directory.hint('c', ['/ip4/10.0.0.3/tcp/1/p2p/c']);
  expect(await saved()).not.toContain('10.0.0.3');
  await book.stop();
  expect(await saved()).toContain('10.0.0.3');
});
