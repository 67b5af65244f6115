/** A member removes the placeholder of a move that is left in its own service. */
import { expect, onTestFinished, test } from 'vitest';
import type { Daemons } from '#daemons/local-daemons.ts';
import { createLeftPlaceholders } from '#fleet/federation/left-placeholders.ts';
import { serve } from '../../../http-server.ts';
import { createService } from './crdt-services.ts';
import { cidOf } from './shared-fleet.ts';

const placeholder = 'bafkreidcmvwgy53forugk4r2ebww65tfanwxcpgdl5m6j4i4lyyar5u5k4';

async function open(cids: readonly string[], code = 'pins-failed') {
  const service = createService('own', ['own'], () => 0);
  for (const cid of cids) service.pin(cid);
  const world = { nowMs: 0, mode: 'managed', isPaused: false, reads: 0 };
  const server = await serve(({ method, url = '' }, response) => {
    if (method === 'DELETE')
      return response.end(JSON.stringify(service.answer({ method, path: url })));
    world.reads += 1;
    const peer_map = { own: { status: 'pin_error', error: 'context canceled' } };
    const lines = service.list().map((entry) => `${JSON.stringify({ ...entry, peer_map })}\n`);
    return response.end(lines.join(''));
  });
  onTestFinished(server.close);
  const listed = (): string[] => service.list().map(({ cid }) => cid);
  const one = () => ({
    endpoint: () => ({ url: server.url, authorization: null, tls: null }),
    view: () => {
      const problems = listed().length === 0 ? [] : [{ code, text: `${listed().length} pins` }];
      const finding = { problems, facts: { peer_id: 'own' } };
      return { mode: world.mode, state: 'running', held: null, finding };
    },
  });
  const { round } = createLeftPlaceholders({
    daemons: () => ({ one }) as unknown as Daemons,
    isPaused: async () => world.isPaused,
    nowMs: () => world.nowMs,
    onFailure: (text) => expect.unreachable(text),
  });
  async function roundsAt(...times: number[]): Promise<string[]> {
    for (const nowMs of times) {
      world.nowMs = nowMs;
      await round();
    }
    return listed();
  }
  return { world, roundsAt };
}

test.each(['pins-failed', 'pins-stalled'])(
  'after %s, a placeholder goes once no move can need it, and other pins stay',
  async (code) => {
    const { roundsAt } = await open([cidOf(0), placeholder], code);
    expect(await roundsAt(0, 29_999)).toEqual([cidOf(0), placeholder]);
    expect(await roundsAt(30_000)).toEqual([cidOf(0)]);
  },
);

test.each([{ mode: 'external' }, { isPaused: true }])('it stays with %o', async (how) => {
  const { world, roundsAt } = await open([placeholder]);
  Object.assign(world, how);
  expect(await roundsAt(0, 60_000)).toEqual([placeholder]);
});

test.each([0, 1])('with %i failed pins of users, the queue is read as often', async (count) => {
  const { world, roundsAt } = await open([cidOf(0)].slice(0, count));
  await roundsAt(0, 60_000, 120_000);
  expect(world.reads).toBe(count);
});
