/** Pins in a fleet's ipfs-cluster whose content nobody has. */
import { CID } from 'multiformats/cid';
import { sha256 } from 'multiformats/hashes/sha2';
import { expect } from 'vitest';
import { fetchAsOwner } from '../e2e/owner.ts';
import { type SharedFleet, service } from './shared-fleet.ts';

export const rawCidOf = async (text: string): Promise<string> =>
  `${CID.createV1(0x55, await sha256.digest(Buffer.from(text)))}`;

export async function pinThere(fleet: SharedFleet, node: string, cid: string, query = '') {
  const answer = await fleet.call(node, service, `pins/${cid}${query}`);
  expect(answer.ok, answer.text).toBe(true);
}

export async function pinDead(fleet: SharedFleet, node: string, seeds: readonly number[]) {
  const cids = await Promise.all(seeds.map((seed) => rawCidOf(`nobody has ${seed}`)));
  for (const cid of cids) await pinThere(fleet, node, cid);
  return cids;
}

/** Stores a dag-json block in the node's kubo, without a pin. */
export async function putNode(fleet: SharedFleet, node: string, value: unknown): Promise<string> {
  const body = new FormData();
  body.set('file', new Blob([JSON.stringify(value)]));
  const url = `${(await fleet.cluster.daemon(node, 'ipfs'))?.url}/api/v0/dag/put`;
  const answer = await (await fetchAsOwner(url, { method: 'POST', body })).text();
  return JSON.parse(answer).Cid['/'];
}

/** The state of a pin on the node's service. */
export async function stateThere(fleet: SharedFleet, node: string, cid: string) {
  const { text } = await fleet.call(node, service, `pins/${cid}?local=true`, 'GET');
  return Object.values<{ status: string }>(JSON.parse(text).peer_map)[0]?.status;
}

export const incidentsOn = (fleet: SharedFleet, node: string) =>
  fleet.withClient(node, async (client) => (await client.getStatus()).incidents);
