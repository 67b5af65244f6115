/** When the probes list all pins of a peer, and what they make of its answers. */
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { type PeerPins, watchPeerPins } from '#daemons/cluster/peer-pins.ts';
import type { Ask, DaemonClient } from '#daemons/daemon-client.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

const lost = 'unexpectedly_unpinned';

/** A peer with 10,000 pins, whose listing therefore rests for 300 s. */
function createPeer() {
  const states = new Map(Array.from({ length: 10_000 }, (_, i) => [`pin-${i}`, 'pinned']));
  const peer = { states, direct: new Set<string>(), listings: 0, isDown: false };
  const lineOf = (cid: string, status?: string) => ({ cid, peer_map: { own: { status } } });
  const connect = (): DaemonClient =>
    ({
      url: 'http://peer',
      status: async () => 200,
      json: async (_: unknown, { path }: Ask) => {
        if (peer.isDown) throw new Error('no answer');
        if (path === '/id') return { id: 'own', ipfs: { error: '' } };
        const cid = path.slice('/pins/'.length);
        return lineOf(cid, peer.direct.has(cid) ? 'pinned' : states.get(cid));
      },
      each: async (_: unknown, { query }: Ask, visit: (line: unknown) => void) => {
        const isWhole = query?.filter === undefined;
        if (isWhole) peer.listings += 1;
        for (const [cid, state] of states)
          if (isWhole || (state !== 'pinned' && state !== lost)) visit(lineOf(cid, state));
      },
    }) as unknown as DaemonClient;
  let client = connect();
  const watch = watchPeerPins();
  const probe = async (): Promise<PeerPins> =>
    watch.probe(client, await watch.identify(client, null, new AbortController().signal));

  /** Probes every 3 s, and returns the last result. */
  async function run(seconds: number): Promise<PeerPins> {
    for (let second = 3; second < seconds; second += 3) {
      vi.advanceTimersByTime(3000);
      await probe();
    }
    vi.advanceTimersByTime(3000);
    return probe();
  }

  const restart = (): void => {
    client = connect();
  };
  return Object.assign(peer, { run, probe, restart });
}

async function restingPeer(): Promise<ReturnType<typeof createPeer>> {
  const peer = createPeer();
  await peer.run(6);
  peer.listings = 0;
  return peer;
}

test('a pinset at rest is listed by its size, and the age shows', async () => {
  const peer = await restingPeer();
  expect(await peer.run(297)).toMatchObject({
    facts: { counted_seconds_ago: 297 },
    counts: [['pinned', 10_000]],
  });
  expect(peer.listings).toBe(0);
  await peer.run(3);
  expect(peer.listings).toBe(1);
});

test('a failed pin shows at once, is counted, and does not end the rest for good', async () => {
  const peer = await restingPeer();
  peer.states.set('pin-7', 'pin_error');
  expect((await peer.run(3)).problems).toEqual([
    { code: 'pins-failed', text: '1 pin is in the state pin_error: pin-7' },
  ]);
  expect((await peer.run(3)).counts).toContainEqual(['pinned', 9999]);
  await peer.run(200);
  expect(peer.listings).toBe(2);
  peer.states.set('pin-7', 'pinned');
  expect((await peer.run(3)).problems).toEqual([]);
});

test('a pinset that grows is listed until it stands still', async () => {
  const peer = createPeer();
  for (let added = 1; added <= 5; added++) {
    peer.states.set(`new-${added}`, 'pinned');
    expect((await peer.run(3)).states?.size).toBe(10_000 + added);
  }
});

test('a restarted peer is listed at once, whether it is managed or external', async () => {
  const peer = await restingPeer();
  peer.restart();
  await peer.probe();
  expect(peer.listings).toBe(1);
  peer.isDown = true;
  await expect(peer.probe()).rejects.toThrow('no answer');
  peer.isDown = false;
  await peer.run(3);
  expect(peer.listings).toBe(2);
});

test('a direct pin is not lost, and a lost pin is watched until it is back', async () => {
  const peer = createPeer();
  peer.states.set('pin-1', lost).set('pin-2', lost);
  peer.direct.add('pin-1');
  expect((await peer.run(30)).problems).toEqual([
    { code: 'pins-failed', text: `1 pin is in the state ${lost}: pin-2` },
  ]);
  peer.states.set('pin-2', 'pinned');
  expect(await peer.run(3)).toMatchObject({ problems: [], counts: [['pinned', 10_000]] });
});
