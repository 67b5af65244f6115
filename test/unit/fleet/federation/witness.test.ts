/** Which members can give the evidence of an unpin, and for how long. */
import { expect, test } from 'vitest';
import { setUp } from './open-fleet.ts';
import { cidOf } from './shared-fleet.ts';

test("another member's evidence counts after the leader's service was restarted", async () => {
  const { services, first, cids, ours, settle, spread, witnessPass } = await setUp(2);
  await witnessPass(1);
  services[2].unpin(first);
  spread();
  services[0].kill(0);
  await settle();
  expect(ours()).toEqual(cids.slice(1));
});

test.each([0, 1])('the evidence of member %i outlasts a restart of all agents', async (member) => {
  const { services, first, cids, ours, settle, witnessPass, restartAgent } = await setUp(2);
  await witnessPass(member);
  for (const at of [0, 1, 2]) restartAgent(at);
  services[2].unpin(first);
  await settle();
  expect(ours()).toEqual(cids.slice(1));
});

test.each(['process', 'epoch'])('a mark is no evidence in another %s', async (what) => {
  const { services, world, first, cids, ours, settle, witnessPass, restartAgent } = await setUp(2);
  await witnessPass(0);
  restartAgent(0);
  services[0].unpin(first);
  if (what === 'epoch') world.epoch = 'second';
  else services[0].kill(0);
  await settle();
  expect(ours()).toEqual(cids);
});

test('a mark does not cover an entry that its service had not heard of', async () => {
  const { services, add, ours, round, settle, witnessPass, restartAgent, marks } = await setUp(1);
  add(cidOf(9));
  await round();
  await round();
  expect(await witnessPass(1)).toEqual({ examined: 2, unlisted: 1 });
  expect(marks.get(services[1])?.exceptions).toEqual(new Set([cidOf(9)]));
  restartAgent(1);
  services[0].kill(1);
  await settle();
  expect(ours()).toContain(cidOf(9));
});

test('an exception ends when the service lists the entry', async () => {
  const { services, add, ours, round, settle, spread, witnessPass, restartAgent } = await setUp(0);
  add(cidOf(9));
  await round();
  await round();
  await witnessPass(1);
  spread();
  expect(await witnessPass(1)).toEqual({ examined: 0, unlisted: 0 });
  for (const at of [0, 1]) restartAgent(at);
  services[2].unpin(cidOf(9));
  await settle();
  expect(ours()).toEqual([]);
});

test('a mark keeps covering an entry after its unpin', async () => {
  const { services, first, ours, add, settle, spread, witnessPass, restartAgent } = await setUp(1);
  await witnessPass(1);
  services[2].unpin(first);
  spread();
  for (const at of [0, 1]) restartAgent(at);
  add(cidOf(9));
  await witnessPass(1);
  await settle();
  expect(ours()).toEqual([cidOf(9)]);
});

test('a service that restarts during a pass gets no mark', async () => {
  const { services, witnessPass, marks } = await setUp(2);
  await witnessPass(1, () => services[1].kill(0));
  expect(marks.size).toBe(0);
});

test('a service whose process is unknown gets no mark, and is not asked', async () => {
  const { world, witnessPass, marks, requests } = await setUp(2);
  world.knowsProcesses = false;
  await witnessPass(1);
  expect([marks.size, requests]).toEqual([0, { find: 0, each: 0 }]);
});

test('the leader asks for no entry that its mirror has seen', async () => {
  const { witnessPass, requests } = await setUp(2);
  expect(await witnessPass(0)).toEqual({ examined: 2, unlisted: 0 });
  expect(requests).toEqual({ find: 0, each: 0 });
});

test('a mark is no evidence while the process is unknown', async () => {
  const { services, world, first, cids, ours, settle, witnessPass } = await setUp(2);
  await witnessPass(0);
  world.knowsProcesses = false;
  services[0].unpin(first);
  await settle();
  expect(ours()).toEqual(cids);
});

test('a large pinset is listed once, and a resting one costs no request', async () => {
  const { witnessPass, requests } = await setUp(1010);
  expect(await witnessPass(1)).toEqual({ examined: 1010, unlisted: 0 });
  expect(await witnessPass(1)).toEqual({ examined: 0, unlisted: 0 });
  expect(requests).toEqual({ find: 500, each: 1 });
});

test('the rows of removed and held pins are no exceptions', async () => {
  const { services, world, cids, remove, settle, witnessPass } = await setUp(2);
  const [removed = '', held = ''] = cids;
  world.refusal = 'needs-confirmation';
  remove(removed);
  services[0].unpin(held);
  await settle();
  expect(await witnessPass(1)).toEqual({ examined: 2, unlisted: 0 });
});
