/** New content is on both nodes when it is answered. lost-adder.long.test.ts kills the first. */
import { randomBytes } from 'node:crypto';
import { expect, test } from 'vitest';
import { doors, type Entrance, inPause } from '../doors.ts';
import { fetchAsOwner } from '../owner.ts';
import { addFile, copiesWhere, pinOf } from '../pins.ts';
import { send } from '../requests.ts';
import { blocksOf, storedBlocks } from '../stored-blocks.ts';
import { cluster, clusterApiPorts, kuboPorts } from './cluster.ts';

const [clusterApiPort = 0] = clusterApiPorts;
const [kuboPort = 0] = kuboPorts;
const at: Entrance = { cluster, name: 'master-1', clusterApiPort, kuboPort };

async function expectSecondCopies(bytes: number): Promise<void> {
  const other = storedBlocks(cluster.node('worker-1').data);
  for (const [what, door] of Object.entries(doors))
    expect(blocksOf(await door(at, randomBytes(bytes)), [other]), what).not.toBeNull();
}

test('every door answers once the other node has every block', async () => {
  await cluster.voters(2);
  await expectSecondCopies(3_000_000);
});

test('in a pause, too; and an add that does not wait gets its first copies there', async () => {
  await inPause(at, async () => {
    await expectSecondCopies(30);
    const cid = await addFile(cluster, 'master-1', 2, 2, 30, { wait: false });
    await copiesWhere(cluster, cid, 'two', (on) => on.length === 2);
  });
});

test('in a pause, an add of pinned content gets the further copy that it asks for', async () => {
  const to = { url: cluster.node('master-1').url, token: cluster.token('master-1') };
  const body = randomBytes(30);
  const add = (copies: number) =>
    send(to, `POST /v1/content?name=again&min=${copies}&max=${copies}&wait=true`, { body });
  const { cid = '' } = (await add(1)).json;
  const holders = async () => (await pinOf(cluster, 'master-1', cid))?.allocations;
  await expect.poll(holders, { timeout: 60_000 }).toHaveLength(1);
  const { json, text } = await inPause(at, () => add(2));
  expect(json.verified, text).toBe(2);
});

test('two nodes are enough for a pin of three copies, which keeps its minimum', async () => {
  const cid = await addFile(cluster, 'worker-1', 3, 3);
  const url = `${cluster.node('master-1').url}/v1/pins/${cid}`;
  expect(await (await fetchAsOwner(url)).json()).toMatchObject({ min: 3, verified: 2 });
  const headers = { authorization: `Bearer ${cluster.token('master-1')}` };
  expect((await fetch(url, { method: 'DELETE', headers })).status).toBe(200);
});
