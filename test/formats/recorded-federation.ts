/** What the recording of an agent's federation and its test have in common. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { present } from '#base/assert.ts';
import { runExecutable } from '#base/system/run.ts';
import { cidText, parseCid } from '#content/ipld/cid-text.ts';
import { allocationSchema, type ClusterAllocation } from '#daemons/cluster/rest.ts';
import { daemonBinary } from '../daemons/binaries.ts';
import type { DaemonCluster } from '../daemons/daemon-cluster.ts';
import { ctlFlagsOf, fetchAsOwner } from '../e2e/owner.ts';

export interface SharedFile {
  /** As the side that made the pin spells it. */
  readonly cid: string;
  readonly text: string;
}

export interface RecordedFederation {
  /** The peer id of the node's ipfs-cluster-service. */
  readonly peerId: string;
  /** Pinned through Bellwether. */
  readonly ours: readonly SharedFile[];
  /** Pinned through ipfs-cluster. */
  readonly theirs: readonly SharedFile[];
  /** Each was pinned through one side, and removed through the other. */
  readonly removed: readonly string[];
  /** How the service lists `ours` and `theirs`. */
  readonly listed: readonly ListedPin[];
}

export type ListedPin = Pick<ClusterAllocation, 'cid' | 'name' | 'metadata'>;

export const catalogCid = (cid: string): string => cidText(parseCid(cid, 'cid'));

/** What a user does with the node's ipfs-cluster-service. It waits until that runs. */
export async function serviceOf(cluster: DaemonCluster, name: string) {
  await cluster.runs(name, 'ipfs_cluster_service');
  const url = present((await cluster.daemon(name, 'ipfs_cluster_service'))?.url, 'its URL');
  const ctl = (...words: string[]): Promise<string> =>
    runExecutable(daemonBinary('ipfs-cluster-ctl'), [...ctlFlagsOf(url), ...words], {
      timeoutMs: 60_000,
    });
  return {
    peerId: async (): Promise<string> => JSON.parse(await ctl('--enc', 'json', 'id')).id,
    add: async (text: string, ...flags: string[]): Promise<SharedFile> => {
      const path = join(cluster.dir, 'for-ipfs-cluster.txt');
      writeFileSync(path, text);
      return { cid: (await ctl('add', '-Q', ...flags, path)).trim(), text };
    },
    unpin: (cid: string) => ctl('pin', 'rm', '--no-status', cid),
    /** The entries of these CIDs in any spelling, in the order of the CIDs. */
    list: async (cids: readonly string[]): Promise<ListedPin[]> => {
      const response = await fetchAsOwner(`${url}/allocations`);
      const text = await response.text();
      if (!response.ok) throw new Error(`the service has not listed its pins: ${text}`);
      const entries = text
        .split('\n')
        .flatMap((line) => (line === '' ? [] : allocationSchema.parse(JSON.parse(line))));
      return cids
        .flatMap((cid) => entries.filter((entry) => catalogCid(entry.cid) === catalogCid(cid)))
        .map(({ cid, name, metadata = null }) => ({ cid, name, metadata }));
    },
  };
}
