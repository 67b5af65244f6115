/** Who may be forgotten without force: neither the living nor the last that has the authority key. */
import { expect, test } from 'vitest';
import { createForget } from '#fleet/operations/operations.ts';

function setUp() {
  const state = { alive: false, whyLost: null as string | null };
  const removed: string[] = [];
  const forget = createForget({
    self: 'p0',
    peerOf: (name) => ({ m1: 'p1' })[name] ?? 'p0',
    isAlive: () => state.alive,
    custody: { whyLost: async () => state.whyLost },
    remove: async (peer, owner) => void removed.push(`${peer} by ${owner}`),
  });
  return {
    state,
    removed,
    forget: (name: string, force = false) => forget(name, { owner: 'op', force }),
  };
}

test('the last holder of the authority key is forgotten only with force', async () => {
  const { state, removed, forget } = setUp();
  state.whyLost = 'it has the last key';
  await expect(forget('m1')).rejects.toThrow(
    /^m1 stays a member: it has the last key.*with --force$/,
  );
  // Whoever repeats it with force was told all of it.
  state.alive = true;
  await expect(forget('m1')).rejects.toThrow(/it is alive.*it has the last key/);
  expect(removed).toEqual([]);
  await forget('m1', true);
  expect(removed).toEqual(['p1 by op']);
});

test('a member that is gone can be forgotten, but not this node', async () => {
  const { removed, forget } = setUp();
  // Its name may belong to another machine by the time that somebody wants to revoke the key.
  expect(await forget('m1')).toEqual({ peerId: 'p1' });
  expect(removed).toEqual(['p1 by op']);
  await expect(forget('m0', true)).rejects.toThrow('use leave');
});
