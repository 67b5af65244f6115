/** A key that is not trusted any more: refused for good, also when its member was forgotten before. */
import { expect, test } from 'vitest';
import { AgentError } from '#base/error.ts';
import { createRevoke } from '#cluster/trust/ca/revocation.ts';
import { certificateOf } from '../../../../scenario/cluster.ts';
import { clusterId, pair } from '../../node/credentials.ts';

/** m1 revokes; w1 is a member, w2 was one with two keys, and w3 is one under its second key. */
function setUp() {
  const departure = { role: 'worker', how: 'forgotten', atMs: 0, by: '' } as const;
  const departedAs = (peerId: string, name: string) => ({ ...departure, peerId, name });
  const memberAs = (peerId: string, name: string) => ({ ...certificateOf(peerId, 'worker'), name });
  const state = {
    members: [memberAs('p0', 'm1'), memberAs('p1', 'w1'), memberAs('p5', 'w3')],
    revoked: [] as string[],
    /** What the log answers to a change of members, and to the revocation; null: done. */
    failures: { forget: null as AgentError | null, revoke: null as AgentError | null },
    /** What the next leader makes of the change. */
    completed: false,
  };
  const done: string[] = [];
  const without = (peerId: string) => state.members.filter((member) => member.peerId !== peerId);
  const revoke = createRevoke({
    trust: { clusterId, isRevoked: (peer) => state.revoked.includes(peer) },
    clock: { now: () => ({ monoMs: 0, skippedMs: 0 }), wallMs: () => 0 },
    directory: {
      self: 'p0',
      isMember: (peer) => state.members.some(({ peerId }) => peerId === peer),
      configuration: () => ({
        members: state.members,
        voters: [],
        outgoing: null,
        departed: [departedAs('p2', 'w2'), departedAs('p3', 'w2'), departedAs('p4', 'w3')],
      }),
    },
    leader: () => null,
    authority: () => pair,
    reconfigure: async (change) => {
      if (state.failures.forget !== null) throw state.failures.forget;
      done.push(change.type);
    },
    applied: async (command) => {
      if (state.failures.revoke !== null) throw state.failures.revoke;
      if (command.type === 'certificate.revoke') done.push(`${command.type} ${command.peer}`);
    },
    catchUp: async () => {
      if (state.completed) state.members = without('p1');
    },
    event: () => undefined,
  });
  return { revoke, done, state };
}

test('a member is forgotten first, while it may vote', async () => {
  const { revoke, done } = setUp();
  expect(await revoke('w1', '')).toEqual({ name: 'w1', peerId: 'p1' });
  expect(done).toEqual(['forget', 'certificate.revoke p1']);
});

test('one that was forgotten before is revoked, too, also by its key', async () => {
  const { revoke, done, state } = setUp();
  expect(await revoke('p2', 'stolen')).toEqual({ name: 'w2', peerId: 'p2' });
  state.revoked = ['p2'];
  expect(await revoke('w2', 'stolen')).toEqual({ name: 'w2', peerId: 'p3' });
  expect(done).toEqual(['certificate.revoke p2', 'certificate.revoke p3']);
  state.revoked = ['p2', 'p3'];
  expect(await revoke('w2', 'once more')).toMatchObject({ peerId: 'p3' });
  await expect(revoke('w9', '')).rejects.toMatchObject({ code: 'not-found' });
});

test('a name that several keys have had hits none of them, least of all the healthy one', async () => {
  const { revoke, done, state } = setUp();
  const told = (message: string) => ({
    code: 'conflict',
    message: expect.stringContaining(message),
  });
  const replaced = told('2 keys have or had the name w3: p5 (a member), p4 (forgotten)');
  await expect(revoke('w3', '')).rejects.toMatchObject(replaced);
  await expect(revoke('w2', '')).rejects.toMatchObject(told('p3 (forgotten), p2 (forgotten)'));
  // Somebody else did it meanwhile.
  state.revoked = ['p4'];
  await expect(revoke('w3', '')).rejects.toMatchObject(replaced);
  expect(done).toEqual([]);
  expect(await revoke('p4', '')).toEqual({ name: 'w3', peerId: 'p4' });
});

test('the key is revoked, too, where the next leader completed the change of members', async () => {
  const { revoke, done, state } = setUp();
  state.failures.forget = new AgentError('outcome-unknown', 'no answer came');
  const open = { code: 'outcome-unknown', message: expect.stringContaining('repeat revoke p1') };
  await expect(revoke('w1', '')).rejects.toMatchObject(open);
  expect(done).toEqual([]);
  const asked = revoke('w1', '');
  state.completed = true;
  expect(await asked).toEqual({ name: 'w1', peerId: 'p1' });
  expect(done).toEqual(['certificate.revoke p1']);
});

test('a revocation that fails midway says that the key is still accepted', async () => {
  const { revoke, state } = setUp();
  state.failures.revoke = new AgentError('no-quorum', 'too few answer');
  await expect(revoke('w1', '')).rejects.toThrow(
    'w1 may be forgotten, but its key is still accepted: repeat revoke p1 (too few answer)',
  );
});

test('a master does not revoke itself: it might be the last that could sign anything', async () => {
  const { revoke, done } = setUp();
  await expect(revoke('m1', '')).rejects.toThrow('revoke it on another master');
  expect(done).toEqual([]);
});
