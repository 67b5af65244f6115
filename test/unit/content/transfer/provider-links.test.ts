/** Whom a content host dials, whom it asks to dial, and which links it gives up. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, test, vi } from 'vitest';
import type { Provider } from '#base/wire/provider.ts';
import { createProviderLinks } from '#content/transfer/provider-links.ts';

const at = (net: string, i: number): Provider => ({
  peerId: `${net}-${i}`,
  addresses: [`/ip4/${net}.0.0.${i}/tcp/4102`],
  callers: [],
});
/** So many providers with a public address, and as many with a private one. */
const pairs = (count: number): Provider[] =>
  Array.from({ length: count }, (_, i) => [at('5', i), at('10', i)]).flat();

/** Every dial fails, unless its provider is `reachable`. */
function setUp(providers: readonly Provider[], { address = '5.9.0.1', isOnDemand = false } = {}) {
  const world = {
    nowMs: 0,
    dialled: [] as string[],
    unneeded: [] as string[],
    reachable: new Set<string>(),
    down: new Set<string>(),
    indirect: new Set<string>(),
    onCallers: vi.fn(),
  };
  const links = createProviderLinks({
    host: {
      peerId: 'self',
      addresses: () => [`/ip4/${address}/tcp/4102`],
      connected: (peer) => world.indirect.has(peer),
      isIndirect: (peer) => world.indirect.has(peer),
      dial: async (peer) => {
        world.dialled.push(peer);
        if (!world.reachable.has(peer)) throw new Error('no answer');
      },
      closeIdle: (_, isUnneeded) => {
        world.unneeded = providers.map(({ peerId }) => peerId).filter(isUnneeded);
      },
    },
    members: { isRunning: async (peer) => !world.down.has(peer) },
    isOnDemand: () => isOnDemand,
    monoMs: () => world.nowMs,
    random: () => 0,
    onSettled: () => undefined,
    onCallers: world.onCallers,
  });
  links.set(providers);
  return { world, links };
}

async function afterRound(...given: Parameters<typeof setUp>) {
  const { world, links } = setUp(...given);
  links.keepLinked();
  await nextTurn();
  return world;
}

test('among few all stay linked, among many three hubs and those that cannot dial', async () => {
  const few = await afterRound(pairs(3));
  expect([few.dialled.length, few.unneeded]).toEqual([6, []]);
  const many = await afterRound(pairs(60));
  expect(many.dialled).toEqual(['5-0', '10-0', '5-1']);
  expect(many.unneeded).toHaveLength(117);
  const { dialled } = await afterRound(pairs(60), { address: '192.168.1.5' });
  expect(dialled).toHaveLength(61);
  expect(dialled.filter((peerId) => peerId.startsWith('10'))).toEqual(['10-0']);
});

test('an on-demand host keeps no link, and nobody keeps one to it unasked', async () => {
  const own = await afterRound(pairs(3), { isOnDemand: true });
  expect([own.dialled, own.unneeded.length]).toEqual([[], 6]);
  const leechers = pairs(30).map((one) => ({ ...one, onDemand: true }));
  const { world, links } = setUp([at('6', 1), ...leechers]);
  links.keepLinked();
  links.connect();
  await nextTurn();
  expect([world.dialled, links.sources()]).toEqual([['6-1'], ['6-1']]);
});

test('a host that is listed as a caller dials at once, and keeps the link', async () => {
  const { world, links } = setUp([{ ...at('5', 1), onDemand: true, callers: ['other', 'self'] }]);
  await nextTurn();
  expect(world.dialled).toEqual(['5-1']);
  links.keepLinked();
  expect(world.unneeded).toEqual([]);
});

test('a running provider that cannot be dialled is asked to call, until the host rests', async () => {
  const { world, links } = setUp([at('5', 1), at('5', 2), at('5', 3)], { isOnDemand: true });
  world.reachable.add('5-1');
  world.down.add('5-2');
  links.connect();
  await nextTurn();
  expect(links.callers()).toEqual(['5-3']);
  expect([links.isDialing(), links.isDialing(['5-1', '5-2'])]).toEqual([true, false]);
  world.nowMs = 60_000;
  links.keepLinked();
  expect([links.isDialing(), world.unneeded]).toEqual([false, ['5-1', '5-2']]);
  world.nowMs = 2 * 3_600_000;
  links.keepLinked();
  expect(links.callers()).toEqual([]);
  expect(world.onCallers).toHaveBeenCalledTimes(2);
});

test('a hub that cannot be dialled is asked to call for a fetch, or once it has not died', async () => {
  const { world, links } = setUp(pairs(20));
  async function callersAfter(step: () => void) {
    step();
    await nextTurn();
    return links.callers();
  }
  expect(await callersAfter(links.keepLinked)).toEqual([]);
  expect(await callersAfter(() => links.connect(['10-0']))).toEqual(['10-0']);
  world.down.add('5-0');
  for (const callers of [['10-0'], ['10-0'], ['10-0', '5-1']]) {
    world.nowMs += 10_000;
    expect(await callersAfter(links.keepLinked)).toEqual(callers);
  }
});

test('a caller that can be dialled after all is no longer listed', async () => {
  const { world, links } = setUp([at('5', 1)], { isOnDemand: true });
  links.connect();
  await nextTurn();
  world.reachable.add('5-1');
  world.nowMs = 1000;
  expect(links.callers()).toEqual(['5-1']);
  links.connect();
  await nextTurn();
  expect(links.callers()).toEqual([]);
});

test('a lost link through another member does not wait out the backoff of direct dials', async () => {
  const { world, links } = setUp([at('10', 2)]);
  world.indirect.add('10-2');
  links.connect();
  await nextTurn();
  links.connect();
  await nextTurn();
  expect(world.dialled).toHaveLength(1);
  world.indirect.clear();
  links.connect();
  await nextTurn();
  expect(world.dialled).toHaveLength(2);
});

test('a member that connects ends the backoff, because it may carry a circuit', async () => {
  const { world, links } = setUp([at('5', 1), at('10', 2)]);
  const dialsAfterLookup = async () => {
    links.connect(['10-2']);
    await nextTurn();
    return world.dialled.length;
  };
  expect([await dialsAfterLookup(), await dialsAfterLookup()]).toEqual([1, 1]);
  world.indirect.add('5-1');
  expect([await dialsAfterLookup(), await dialsAfterLookup()]).toEqual([2, 2]);
});
