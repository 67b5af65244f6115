import type { Connection } from '@libp2p/interface';
import { expect, test } from 'vitest';
import { AgentError } from '#base/error.ts';
import type { Asker } from '#cluster/mesh/caller.ts';
import type { Host } from '#cluster/mesh/host.ts';
import { createUpkeep } from '#cluster/mesh/link-maintenance.ts';
import type { Links } from '#cluster/mesh/links.ts';
import { createSilenceWatch } from '#cluster/mesh/pnet/silence-watch.ts';

interface Setup {
  readonly self?: string;
  readonly connections: { streams: { direction: string; protocol: string }[] }[];
  readonly answers: boolean;
  readonly peers?: readonly string[];
  /** What a ping takes. */
  readonly tookMs?: number;
  /** For how long no bytes have arrived. */
  readonly quietMs?: number;
  /** The peers that gossipsub knows. @default all */
  readonly known?: readonly string[];
  readonly isMinor?: boolean;
}

const gossiping = { direction: 'outbound', protocol: '/meshsub/1.2.0' };

/** One peer `m`, or several, with the given connections, opened long ago. */
function build(setup: Setup) {
  const { self = 'a', connections, answers, peers = ['m'], tookMs = 0, quietMs = 9000 } = setup;
  const pinged: string[] = [];
  const seen = { aborted: 0, closed: [] as number[], identified: 0, rtts: [] as number[] };
  const made = connections.map(({ streams }, i) => ({
    streams,
    status: 'open',
    timeline: { open: 0 },
    abort: () => {
      seen.aborted += 1;
    },
    close: async () => {
      seen.closed.push(i);
    },
  })) as unknown as Connection[];
  const links = {
    peers: () => peers,
    state: () => ({ connections: made, rttMs: seen.rtts[0] ?? null, sinceMs: 0 }),
    connection: () => made[0] ?? null,
    setRtt: (_peer: string, rttMs: number) => seen.rtts.push(rttMs),
  } as unknown as Links;
  const identify = {
    identify: async () => {
      seen.identified += 1;
    },
  };
  const asker = {
    ping: async () => {
      nowMs += tookMs;
      if (!answers) throw new AgentError('timeout', 'no answer');
    },
  } as unknown as Asker;
  const pubsub = { getPeers: () => setup.known ?? peers };
  const host = { services: { identify, pubsub } } as unknown as Host;
  let nowMs = 0;
  const monoMs = () => ++nowMs;
  const askerOf = (peer: string): Asker => {
    pinged.push(peer);
    return asker;
  };
  const silence = { ...createSilenceWatch(), quietMsOf: () => quietMs };
  const isMinor = () => setup.isMinor ?? false;
  const upkeep = createUpkeep({ host, links, self, silence, asker: askerOf, monoMs, isMinor });
  return { seen, pinged, upkeep };
}

test('an answering peer is measured and left alone', async () => {
  const { seen, upkeep } = build({ connections: [{ streams: [gossiping] }], answers: true });
  for (let i = 0; i < 5; i++) await upkeep.round();
  expect(seen).toEqual({ aborted: 0, closed: [], identified: 0, rtts: [1, 1, 1, 1, 1] });
});

test.each([
  [0, [7, 1]],
  [2000, [1, 1]],
])(
  'an answered probe replaces one ping, unless the link is quiet: %i ms',
  async (quietMs, rtts) => {
    const { seen, upkeep } = build({
      connections: [{ streams: [gossiping] }],
      answers: true,
      quietMs,
    });
    upkeep.answered('m', 7);
    await upkeep.round();
    await upkeep.round();
    expect(seen.rtts).toEqual(rtts);
  },
);

test('a peer that answers nothing for two rounds loses all its connections', async () => {
  const connections = [{ streams: [gossiping] }, { streams: [gossiping] }];
  const { seen, upkeep } = build({ connections, answers: false });
  await upkeep.round();
  expect(seen.aborted).toBe(0);
  await upkeep.round();
  expect(seen.aborted).toBe(2);
  expect(upkeep.stats().pings_lost_total).toBe(2);
});

test('a link on which bytes arrive is kept while pings are late, but not for ever', async () => {
  const connections = [{ streams: [gossiping] }];
  const { seen, upkeep } = build({ connections, answers: false, quietMs: 5000 });
  for (let i = 0; i < 19; i++) await upkeep.round();
  expect([seen.aborted, upkeep.isSilent('m')]).toEqual([0, false]);
  await upkeep.round();
  expect(seen.aborted).toBe(1);
});

test('a node that stood still while it waited cuts no link', async () => {
  const connections = [{ streams: [gossiping] }];
  const still = build({ connections, answers: false, tookMs: 4300 });
  for (let i = 0; i < 4; i++) await still.upkeep.round();
  expect(still.seen.aborted).toBe(0);
  const punctual = build({ connections, answers: false, tookMs: 4010 });
  for (let i = 0; i < 4; i++) await punctual.upkeep.round();
  expect(punctual.seen.aborted).toBe(2);
});

test('a node with very many links measures some of them in each round, and all in turn', async () => {
  const peers = Array.from({ length: 99 }, (_, i) => `p${i}`);
  const connections = [{ streams: [gossiping] }];
  const { pinged, upkeep } = build({ connections, answers: true, peers });
  await upkeep.round();
  expect(pinged).toHaveLength(16);
  for (let i = 1; i < 7; i++) await upkeep.round();
  expect(new Set(pinged)).toEqual(new Set(peers));
});

test('of very many links those that look dead are measured at once again', async () => {
  const peers = Array.from({ length: 99 }, (_, i) => `p${i}`);
  const silent = build({ connections: [{ streams: [gossiping] }], answers: false, peers });
  await silent.upkeep.round();
  await silent.upkeep.round();
  expect(silent.seen.aborted).toBe(16);
  const connections = [{ streams: [gossiping] }, { streams: [gossiping] }];
  const doubled = build({ connections, answers: true, peers });
  await doubled.upkeep.round();
  expect(new Set(doubled.pinged)).toEqual(new Set(peers));
});

test('a peer without our gossip stream is identified anew, which reopens it', async () => {
  const { seen, upkeep } = build({ connections: [{ streams: [] }], answers: true });
  await upkeep.round();
  expect(seen.identified).toBe(0);
  await upkeep.round();
  expect(seen.identified).toBe(1);
});

test('a peer that gossipsub has forgotten is identified anew, although its stream is open', async () => {
  const connections = [{ streams: [gossiping] }];
  const { seen, upkeep } = build({ connections, answers: true, known: [] });
  await upkeep.round();
  await upkeep.round();
  expect(seen.identified).toBe(1);
});

test('only the smaller id closes a surplus connection, and only an idle one', async () => {
  const connections = [{ streams: [gossiping] }, { streams: [gossiping] }, { streams: [] }];
  const small = build({ connections, answers: true });
  await small.upkeep.round();
  expect(small.seen.closed).toEqual([2]);
  const large = build({ self: 'z', connections, answers: true });
  await large.upkeep.round();
  expect(large.seen.closed).toEqual([]);
});

test.each([
  [9000, 'smaller', 12, 'a'],
  [9000, 'larger', 3, 'z'],
  [2000, 'smaller', 3, 'a'],
])(
  'on a minor link, quiet for %i ms, the %s id pings %i times',
  async (quietMs, _, pings, self) => {
    const connections = [{ streams: [gossiping] }];
    const { pinged, upkeep } = build({ self, connections, quietMs, answers: true, isMinor: true });
    for (let i = 0; i < 12; i++) await upkeep.round();
    expect(pinged).toHaveLength(pings);
  },
);
