/** When a link counts as one that loses full-sized packets. */
import { expect, test } from 'vitest';
import { AgentError, type ErrorCode } from '#base/error.ts';
import { createNarrowLinks } from '#cluster/health/narrow-links.ts';
import type { PathState } from '#cluster/mesh/api.ts';

function start() {
  const world = { fails: null as ErrorCode | null, path: 'open' as PathState, targets: ['b'] };
  let calls: string[] = [];
  const links = createNarrowLinks({
    targets: () => world.targets,
    onChange: (narrow) => calls.push(`narrow [${narrow}]`),
    mesh: {
      request: async (_peer, _name, body) => {
        calls.push('frame');
        if (world.fails !== null) throw new AgentError(world.fails, '');
        return body;
      },
      checkPath: async () => {
        calls.push('check');
        return world.path;
      },
      reconnect: () => calls.push('reconnect'),
    },
  });
  async function round(change: Partial<typeof world> = {}) {
    Object.assign(world, change);
    calls = [];
    await links.round();
    return calls;
  }
  return round;
}

test('an answered frame needs no check, even if an older release refuses it', async () => {
  const round = start();
  expect(await round()).toEqual(['frame']);
  expect(await round({ fails: 'not-built' })).toEqual(['frame']);
});

test.each(['open', 'unknown'] as const)(
  'a late answer on a path that is %s changes nothing',
  async (path) => {
    expect(await start()({ fails: 'timeout', path })).toEqual(['frame', 'check']);
  },
);

test('a narrow link is dialled anew, and gets no further frame until its path is open', async () => {
  const round = start();
  const found = await round({ fails: 'timeout', path: 'narrow' });
  expect(found).toEqual(['frame', 'check', 'narrow [b]', 'reconnect']);
  expect([await round(), await round({ path: 'unknown' })]).toEqual([['check'], ['check']]);
  expect(await round({ path: 'open' })).toEqual(['check', 'narrow []', 'frame', 'reconnect']);
});

test('a link that works again stays, and a member that has left is forgotten', async () => {
  const round = start();
  await round({ fails: 'timeout', path: 'narrow' });
  expect(await round({ fails: null, path: 'open' })).toEqual(['check', 'narrow []', 'frame']);
  await round({ fails: 'timeout', path: 'narrow' });
  expect(await round({ targets: [] })).toEqual(['narrow []']);
});

test('a peer that twice cannot be dialled is no longer blamed for its path', async () => {
  const round = start();
  await round({ fails: 'timeout', path: 'narrow' });
  expect(await round({ path: 'unknown' })).toEqual(['check']);
  expect(await round()).toContain('narrow []');
});
