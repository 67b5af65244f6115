/** When a watch syncs a real folder. Its clock advances only by its pauses. */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { present } from '#base/assert.ts';
import type { TreeItem } from '#cli/local-tree.ts';
import { localTreeOf } from '#cli/local-tree.ts';
import { unreadablePath } from '#cli/stable-file.ts';
import { emptyCache } from '#cli/sync/file-cache.ts';
import { finderIn } from '#cli/sync/file-table.ts';
import { type LocalDag, localDagOf } from '#cli/sync/local-dag.ts';
import { type Outline, outlineOf } from '#cli/sync/stored-version.ts';
import { type WatchDeps, watchFolder } from '#cli/sync/watch-folder.ts';
import { scratchHome } from '../command-line.ts';

const over = new Error('the script is over');

function setUp(...paths: string[]) {
  const { home, write } = scratchHome();
  const folder = join(home, 'site');
  const syncs: string[] = [];
  const notices: string[] = [];
  const stored = { outline: null as Outline | null };
  let seconds = 0;
  let size = 0;
  /** Each write has another size, since file times may not tell two apart. */
  function change(path: string): void {
    size += 1;
    write(`site/${path}`, 'x'.repeat(size));
  }
  const remove = (path: string): void => rmSync(join(folder, path), { recursive: true });
  paths.forEach(change);

  /** `script` runs before each listing but the first. */
  function watch(until: number, script: (seconds: number) => void, more: Partial<WatchDeps> = {}) {
    return watchFolder({
      restMs: 2000,
      allowsLoss: false,
      stored: { outline: async () => stored.outline, filesAt: async () => new Map() },
      list: async () => ({ folder, tree: await localTreeOf(folder), listedMs: 0 }),
      sync: async ({ tree, confirm }) => {
        await confirm?.();
        stored.outline = outlineOf(tree.items);
        syncs.push(`${seconds} s: ${tree.items.map(({ path }) => path).join(' ')}`);
      },
      tell: (text) => notices.push(text),
      report: (thrown) => (thrown === 'refused' ? 6 : 5),
      nowMs: () => seconds * 1000,
      pause: async (ms) => {
        seconds += ms / 1000;
        if (seconds > until) throw over;
        script(seconds);
      },
      ...more,
    }).catch((thrown: unknown) => (thrown === over ? null : Promise.reject(thrown)));
  }
  return { watch, change, remove, syncs, notices, stored };
}

test('it waits for the rest that is set', async () => {
  const { watch, change, syncs } = setUp('a');
  await watch(30, (at) => [8, 12, 16].includes(at) && change(`b${at}`), { restMs: 5000 });
  expect(syncs).toEqual(['5 s: a', '21 s: a b12 b16 b8']);
});

test('it retries a failure, and ends on a refusal', async () => {
  const { watch, change } = setUp('a');
  const outcomes = ['no leader', null, 'refused'];
  async function sync(): Promise<void> {
    const failure = outcomes.shift();
    if (failure) throw failure;
  }
  expect(await watch(30, (at) => at === 10 && change('b'), { sync })).toBe(6);
  expect(outcomes).toEqual([]);
});

test('a version without its index is held back for as long as the build takes', async () => {
  const { watch, change, remove, syncs, notices } = setUp('index.html');
  await watch(410, (at) => {
    if (at === 5) remove('index.html');
    if (at === 10 || at === 15) change(`${at}.png`);
    if (at === 400) change('index.html');
  });
  expect(syncs).toEqual(['2 s: index.html', '402 s: 10.png 15.png index.html']);
  expect(notices).toEqual([expect.stringContaining('held back: it has no index.html')]);
});

test('a watch that starts during a build compares with the stored version', async () => {
  const { watch, change, syncs, stored } = setUp('a.png');
  stored.outline = { files: 2, hasIndex: true };
  await watch(20, (at) => at === 10 && change('index.html'));
  expect(syncs).toEqual(['12 s: a.png index.html']);
});

test.each([
  [false, '305 s: a'],
  [true, '7 s: a'],
])('losing most files waits longer, unless that is allowed (%s)', async (allowsLoss, last) => {
  const { watch, remove, syncs } = setUp('a', 'b/1', 'b/2');
  await watch(310, (at) => at === 5 && remove('b'), { allowsLoss });
  expect(syncs).toEqual(['2 s: a b b/1 b/2', last]);
});

test('a loss that another sync has confirmed holds nothing back', async () => {
  const { watch, change, remove, syncs, stored } = setUp('a', 'index.html');
  await watch(20, (at) => {
    if (at === 5) remove('index.html');
    if (at !== 10) return;
    stored.outline = { files: 1, hasIndex: false };
    change('b');
  });
  expect(syncs).toEqual(['2 s: a index.html', '12 s: a b']);
});

test('a busy file is named, and the others are synced without it', async () => {
  const { watch, change, syncs, notices } = setUp('note');
  await watch(50, (at) => {
    if (at >= 3 && at <= 40) change('app.log');
    if (at === 5 || at === 20) change('note');
  });
  expect(syncs).toEqual(['2 s: note', '13 s: note', '22 s: note', '42 s: app.log note']);
  expect(notices).toEqual([expect.stringMatching(/^app\.log keeps changing.*--exclude/)]);
});

test('a busy file keeps its stored version', async () => {
  const { watch, change } = setUp('app.log', 'note');
  const dags: LocalDag[] = [];
  let firstItems: readonly TreeItem[] | undefined;
  const sync: WatchDeps['sync'] = async (listing) => {
    firstItems ??= listing.tree.items;
    dags.push(await localDagOf({ ...listing, listedMs: Infinity }, emptyCache, () => undefined));
  };
  const filesAt = async (paths: readonly string[]) => {
    const find = finderIn((dags[0]?.cache ?? emptyCache).files);
    const busy = firstItems?.filter(({ path }) => paths.includes(path)) ?? [];
    return new Map(busy.map((item) => [item.path, present(find(item), 'its hash')]));
  };
  const stored = { outline: async () => null, filesAt };
  await watch(20, (at) => at >= 3 && change('app.log'), { sync, stored });
  const [first, second] = dags.map(({ root, filesRead }) => [`${root}`, filesRead]);
  expect(second).toEqual([first?.[0], 1]);
});

test('a long build is no busy file, and the watch says what it waits for', async () => {
  const { watch, change, syncs, notices } = setUp('index.html');
  await watch(40, (at) => at >= 3 && Number.isInteger(at) && change(`${at}.html`));
  expect(syncs).toEqual(['2 s: index.html']);
  expect(notices).toEqual([expect.stringMatching(/does not rest; 23\.html changed last/)]);
});

test('a build that begins while the files are read is not synced', async () => {
  const { watch, change } = setUp('index.html');
  const steps: string[] = [];
  const sync: WatchDeps['sync'] = async ({ confirm }) => {
    if (steps.push('read') === 1) change('index.html');
    await confirm?.();
    steps.push('sent');
  };
  await watch(10, () => undefined, { sync, report: () => steps.push('failed') });
  expect(steps).toEqual(['read', 'read', 'sent']);
});

test('an entry that may not be read gets the advice to exclude it, and no other', () => {
  const denied = Object.assign(new Error('denied'), { code: 'EACCES', path: 'dist/lost+found' });
  const { message, cause } = unreadablePath('dist/lost+found', denied, 'lost+found');
  expect([message, cause]).toEqual([expect.stringContaining("--exclude 'lost+found'"), undefined]);
});
