/** The settings of a new bucket, and what the guard against mass removals makes of its deletion. */
import { afterAll, afterEach, expect, test, vi } from 'vitest';
import { createTestAgent, useEngine } from '../../api/http/test-agent.ts';
import { createEnginePlace } from '../../content/engine-fixture.ts';

const place = await createEnginePlace();
afterAll(() => place.close());
afterEach(() => vi.useRealTimers());
const { engine } = await place.openHere('buckets');

/** The time of the test catalog's entries. */
const entriesMs = 1_700_000_000_000;
const hourMs = 3_600_000;

async function open() {
  const agent = createTestAgent();
  useEngine(agent, engine);
  const { names } = agent.pinset;
  return { agent, names, owner: agent.access.owner, buckets: await agent.pinset.buckets() };
}

test('only a new bucket gets an age for its old versions', async () => {
  const { names, owner, buckets } = await open();
  const ageOf = async (name: string) => (await buckets.get(owner, name)).settings.keepForMs;
  await names.edit(owner, { name: 'plain' }, [{ type: 'mkdir', path: 'a' }]);
  await expect(buckets.create(owner, 'plain')).rejects.toThrow('exists already');
  await buckets.create(owner, 'bucket');
  expect([await ageOf('plain'), await ageOf('bucket')]).toEqual([undefined, 30 * 24 * hourMs]);

  const move = { name: 'bucket', timeoutMs: 1000, settings: { keepForMs: null } };
  await names.move(owner, move, { cid: '@bucket' });
  await names.edit(owner, { name: 'bucket', bucket: 'existing' }, [{ type: 'mkdir', path: 'a' }]);
  expect(await ageOf('bucket')).toBeNull();
});

test('the guard lets a young bucket go, and names the command for an older one', async () => {
  const { agent, names, owner, buckets } = await open();
  vi.setSystemTime(entriesMs - 2 * hourMs);
  await buckets.create(owner, 'busy');
  vi.setSystemTime(entriesMs);
  await buckets.create(owner, 'young');
  const removal = { type: 'pin.rm', cid: 'bafkqaaaaaa', expectedVersion: null, ofPins: 1 } as const;
  const commands = Array.from({ length: 100 }, () => removal);
  await agent.propose({ type: 'batch', commands }, { idempotency: null, timeoutMs: 1000 });

  await buckets.remove(owner, 'young');
  await expect(buckets.remove(owner, 'busy')).rejects.toMatchObject({
    s3Code: 'AccessDenied',
    message: expect.stringContaining("'bellwether name rm busy --confirm-many'"),
  });
  const change = { name: 'busy', timeoutMs: 1000, confirmMany: false };
  await expect(names.remove(owner, change)).rejects.toThrow('name rm --confirm-many');
  await names.remove(owner, { ...change, confirmMany: true });
});

test.each([
  ['ahead', hourMs],
  ['behind', -40 * 24 * hourMs],
])('an editor whose clock is %s ends no run, and ages no version', async (_, aheadMs) => {
  const { agent, names, owner, buckets } = await open();
  vi.setSystemTime(entriesMs + aheadMs);
  agent.reachedWallMs = () => entriesMs;
  await buckets.create(owner, 'bucket');
  await names.edit(owner, { name: 'bucket' }, [{ type: 'mkdir', path: 'a' }]);
  await names.edit(owner, { name: 'bucket' }, [{ type: 'remove', path: 'a', recursive: true }]);
  const { versions } = await buckets.get(owner, 'bucket');
  expect(versions.map(({ replacedAtMs }) => replacedAtMs)).toEqual([undefined, entriesMs]);
});
