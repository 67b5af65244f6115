import { expect, test } from 'vitest';
import type { Command, CommandResult } from '#base/wire/cluster/command.ts';
import type { Node } from '#cluster/node/node.ts';
import { updatePeerRows } from '#replication/peer-rows.ts';
import { type PeerDetails, peerValue } from '#replication/plan/peer-lists.ts';
import { paceOf } from '../cluster/membership/proposal-limiter.ts';

const peer = (letter: string): string => `12D3KooW${letter.repeat(44)}`;
const written = (id: string): Record<string, unknown> => {
  const facts: PeerDetails = {
    peer: id,
    name: 'w',
    role: 'worker',
    zone: 'a',
    addresses: [],
    statusUrl: null,
    health: null,
    contentPeer: null,
    contentAddresses: [],
    version: '0.1.0',
  };
  return peerValue(facts);
};

const nodeOf = (
  members: readonly string[],
  factsOf: (peer: string) => unknown,
  pace = paceOf().pace,
) =>
  ({
    directory: {
      configuration: () => ({ members: members.map((peerId) => ({ peerId })) }),
      infoOf: factsOf,
    },
    peers: { pace },
  }) as unknown as Node;

test('the leader removes its own rows of former members, and nobody else’s', async () => {
  const rows = [
    { key: peer('A'), value: written(peer('A')), version: 1 }, // a member
    { key: peer('B'), value: written(peer('B')), version: 2 }, // forgotten
    { key: peer('C'), value: { note: 'a friend outside' }, version: 3 },
    { key: 'bootstrap', value: written('bootstrap'), version: 4 },
    { key: 'mine', value: {}, version: 5 },
  ];
  const proposed: Command[] = [];
  const facts = { certificate: null, version: null, addresses: [] };
  await updatePeerRows({
    node: nodeOf([peer('A')], () => facts),
    healthOf: () => null,
    mayAct: () => ({}),
    query: async () => ({ entries: rows, next: null }) as never,
    propose: async (command) => {
      proposed.push(command);
      return { ok: true } as CommandResult;
    },
  });
  expect(proposed).toEqual([
    { type: 'index.rm', index: 'peer_lists', key: peer('B'), expectedVersion: 2 },
  ]);
});

test('a member whose address keeps changing is rate-limited, and its last one is stored', async () => {
  const { pace, pass } = paceOf();
  const rows = new Map<string, { key: string; value: unknown; version: number }>();
  let entries = 0;
  let port = 0;
  const factsOf = (id: string) => ({
    certificate: { name: 'w', role: 'leecher', zone: 'a' },
    version: '1',
    statusUrl: null,
    content: null,
    addresses: [`/ip4/10.0.0.1/tcp/${id === peer('A') ? port : 1}`],
  });
  const round = () =>
    updatePeerRows({
      node: nodeOf([peer('A'), peer('B')], factsOf, pace),
      healthOf: () => null,
      mayAct: () => ({}),
      query: async () => ({ entries: [...rows.values()], next: null }) as never,
      propose: async (command) => {
        entries += 1;
        if (command.type === 'index.put')
          rows.set(command.key, { key: command.key, value: command.value, version: entries });
        return { ok: true } as CommandResult;
      },
    });
  for (port = 1; port < 100; port++) await round();
  // Ten of the restless one, and one of the other.
  expect(entries).toBe(11);
  pass(10_000);
  await round();
  expect(rows.get(peer('A'))?.value).toMatchObject({
    addresses: [factsOf(peer('A')).addresses[0]],
  });
});
