/** Which members may have this node collect garbage. */
import { expect, test, vi } from 'vitest';
import { encodeNodeMessage } from '#base/wire/cluster/node-message.ts';
import type { ReplicationDeps } from '#replication/deps.ts';
import { createContentUpkeep, type UpkeepParts } from '#replication/upkeep.ts';

function collectAs(role: string, inUsersKubo: boolean) {
  const serve = vi.fn();
  const reclaim = vi.fn(async () => ({}));
  const node = { peers: { serve }, directory: { infoOf: () => ({ certificate: { role } }) } };
  const parts = { engine: { reclaim }, holder: { request: async () => ({}) } };
  createContentUpkeep(
    node as unknown as ReplicationDeps['node'],
    parts as unknown as UpkeepParts,
  ).serve();
  const handler = serve.mock.lastCall?.at(-1);
  return { reclaim, answer: handler('peer', encodeNodeMessage({ type: 'collect', inUsersKubo })) };
}

test.each([
  ['master', true],
  ['worker', false],
])("a %s may collect; in a user's kubo: %s", async (role, inUsersKubo) => {
  const { answer, reclaim } = collectAs(role, inUsersKubo);
  await answer;
  expect(reclaim.mock.calls).toEqual([[inUsersKubo]]);
});

test.each([
  ['worker', true],
  ['witness', true],
  ['leecher', false],
])("a %s is refused; in a user's kubo: %s", async (role, inUsersKubo) => {
  const { answer, reclaim } = collectAs(role, inUsersKubo);
  await expect(answer).rejects.toMatchObject({ code: 'forbidden' });
  expect(reclaim).not.toHaveBeenCalled();
});
