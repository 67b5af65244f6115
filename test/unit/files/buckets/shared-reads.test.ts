import { expect, test } from 'vitest';
import { findObject } from '#files/buckets/objects.ts';
import { createSharedReads } from '#files/buckets/shared-reads.ts';

/** A follower that applies the committed entries only when the test confirms a read. */
function createFollower() {
  const state = { committed: 1, applied: 1, queries: 0, finds: 0 };
  const rounds: { confirm(): void; fail(why: Error): void }[] = [];
  const reads = createSharedReads({
    freshness: () => ({ appliedIndex: state.applied }),
    confirm: () =>
      new Promise<void>((resolve, fail) => {
        const { committed } = state;
        function confirm() {
          state.applied = committed;
          resolve();
        }
        rounds.push({ confirm, fail });
      }),
    query: async () => {
      state.queries += 1;
      return {
        value: { version: state.applied, versions: [{ cid: `state-${state.applied}` }] },
        appliedIndex: state.applied,
      };
    },
    reads: {
      findObject: async (place: { key: string; wantsBytes: boolean }) => {
        state.finds += 1;
        const bytes = new Uint8Array(place.key === 'large' ? 100_000 : 10);
        return { object: place, bytes: place.wantsBytes ? bytes : null };
      },
    },
  } as never);
  async function nextRound() {
    await expect.poll(() => rounds.length, { interval: 1 }).toBe(1);
    return rounds.pop() as (typeof rounds)[number];
  }
  return { ...reads, state, nextRound };
}

test('a read does not share a confirmation that began before it', async () => {
  const { latest, state, nextRound } = createFollower();
  const early = [latest('a'), latest('a')];
  const first = await nextRound();
  state.committed = 2;
  const late = latest('a');
  first.confirm();
  expect(await Promise.all(early)).toMatchObject([{ version: 1 }, { version: 1 }]);
  (await nextRound()).confirm();
  expect(await late).toMatchObject({ version: 2 });
});

test('a known record saves the query, but not the confirmation', async () => {
  const { latest, state, nextRound } = createFollower();
  for (let count = 0; count < 2; count++) {
    const read = latest('a');
    (await nextRound()).confirm();
    await read;
  }
  expect(state.queries).toBe(1);
  const read = latest('a');
  (await nextRound()).fail(new Error('no leader'));
  await expect(read).rejects.toThrow('no leader');
});

test('a small object is kept for one state and key, and a large one is not', async () => {
  const { objectAt, state } = createFollower();
  const places = [
    { root: 'one', key: 'a', wantsBytes: false },
    { root: 'one', key: 'a', wantsBytes: true },
    { root: 'one', key: 'b', wantsBytes: true },
    { root: 'two', key: 'a', wantsBytes: true },
    { root: 'two', key: 'large', wantsBytes: true },
  ];
  for (const place of [...places, ...places])
    expect((await objectAt(place))?.object).toEqual(place);
  expect(state.finds).toBe(places.length + 1);
});

test('a read begins before its confirmation, but answers from the confirmed state', async () => {
  const follower = createFollower();
  async function read(key: string, findsBefore: number) {
    const found = findObject(follower as never, { only: null } as never, { bucket: 'a', key });
    const round = await follower.nextRound();
    expect(follower.state.finds).toBe(findsBefore);
    round.confirm();
    return (await found)?.object;
  }
  expect(await read('x', 0)).toMatchObject({ root: 'state-1' });
  expect(await read('y', 2)).toMatchObject({ root: 'state-1' });
  follower.state.committed = 2;
  expect(await read('z', 3)).toMatchObject({ root: 'state-2' });
});

function createLister(failing = '') {
  const asked: string[] = [];
  const { pageOf } = createSharedReads({
    reads: {
      listObjects: async (root: string, { after }: { after: string }) => {
        const id = `${root}:${after}`;
        asked.push(id);
        if (id === failing && asked.indexOf(id) === asked.length - 1) throw new Error('no holder');
        return { objects: [], prefixes: [id], next: `${after}x` };
      },
    },
  } as never);
  const list = async (root: string, after: string) =>
    (await pageOf(root, { prefix: '', delimiter: '', after, limit: 1 })).prefixes[0];
  return { list, asked };
}

test('a listing reads ahead from its second page on, and never serves another state', async () => {
  const { list, asked } = createLister();
  for (const after of ['', 'x', 'xx']) expect(await list('old', after)).toBe(`old:${after}`);
  expect(asked).toEqual(['old:', 'old:x', 'old:xx', 'old:xxx']);
  expect(await list('new', 'xxx')).toBe('new:xxx');
});

test('a page that could not be read ahead is read again', async () => {
  const { list } = createLister('one:xx');
  await list('one', 'x');
  expect(await list('one', 'xx')).toBe('one:xx');
});

test('a bucket that changes between all pages wastes only a few reads', async () => {
  const { list, asked } = createLister();
  for (let state = 0; state < 20; state++) await list(`${state}`, 'x');
  expect(asked).toHaveLength(24);
});
