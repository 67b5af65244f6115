/** Agents whose engine is kubo or ipfs-cluster, and what a user does with them and their kubos. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { PinReport } from '#replication/pin-reports.ts';
import { bytesOf } from '../conformance/content.ts';
import { type Cluster, getJson, until } from '../e2e/cluster.ts';
import { fetchAsOwner } from '../e2e/owner.ts';
import { ipfsIn } from './foreign-daemons.ts';

/** `ipfs init` pins it. */
const emptyFolder = 'QmUNLLsPACCz1vLxQVkXqqLX5R1X345qqfHbsf67hvA3Nn';

export function userOf(cluster: Cluster) {
  const repoOf = (name: string): string => join(cluster.node(name).data, 'daemons/ipfs/home');
  const ipfs = (name: string, ...args: string[]) => ipfsIn(repoOf(name), ...args);

  async function call(name: string, method: string, path: string, body?: object) {
    const response = await fetchAsOwner(`${cluster.node(name).url}${path}`, {
      method,
      headers: {
        authorization: `Bearer ${cluster.token(name)}`,
        ...(body === undefined ? {} : { 'content-type': 'application/json' }),
      },
      body: body === undefined ? null : JSON.stringify(body),
    });
    if (!response.ok) throw new Error(`${method} ${path}: ${await response.text()}`);
  }

  const report = (name: string, cid: string) =>
    getJson<PinReport>(`${cluster.node(name).url}/v1/pins/${cid}`);

  return {
    ipfs,
    report,
    /** A file of random bytes. */
    file: (seed: number, bytes: number): string => {
      const path = join(cluster.dir, `file-${seed}`);
      writeFileSync(path, bytesOf(seed, bytes));
      return path;
    },
    pin: (name: string, cid: string, copies: number, query = '') =>
      call(name, 'PUT', `/v1/pins/${cid}${query}`, { min: copies, max: copies }),
    unpin: (name: string, cid: string) => call(name, 'DELETE', `/v1/pins/${cid}`),
    /** Waits for this many verified copies, and returns the names of their nodes. */
    holders: (name: string, cid: string, copies: number): Promise<string[]> =>
      until(
        `${cid} has ${copies} verified copies`,
        async () => {
          const verified = (await report(name, cid))?.copies.filter((copy) => copy.verified);
          return verified?.length === copies ? verified.map(({ node }) => node).sort() : null;
        },
        { deadlineMs: 60_000, seen: () => report(name, cid) },
      ),
    /** The recursive pins of a node's kubo, each as `CID` or `CID NAME`. */
    kuboPins: async (name: string): Promise<string[]> => {
      const lines = await ipfs(name, 'pin', 'ls', '--type', 'recursive', '--names');
      const pins = lines.split('\n').map((line) => line.replace(' recursive', '').trim());
      return pins.filter((pin) => pin !== emptyFolder);
    },
  };
}
