/**
 * The init container: makes the pod's volume a certified data folder. One master creates the
 * cluster, and every other pod asks the masters for a join token. Each step can be repeated after a
 * crash. A volume that has joined needs no Kubernetes API.
 */
import { chmod } from 'node:fs/promises';
import { setTimeout as wait } from 'node:timers/promises';
import { AgentError, asAgentError } from '#base/error.ts';
import { createSystemClock } from '#base/system/system-clock.ts';
import type { Config } from '#cluster/config/config.ts';
import { type DataFolder, mayBegin, openDataFolder } from '#cluster/datadir/data-folder.ts';
import { bootstrapCluster } from '#cluster/trust/bootstrap.ts';
import { joinCluster } from '#cluster/trust/join-client.ts';
import type { Io } from '../io.ts';
import type { ApiServer, Pod } from './api-server.ts';
import { listPods, readEntry, readRecord, recordCluster, writeJoinEntry } from './objects.ts';

const retryMs = 1000;
/** Then the container fails, which `kubectl get pods` shows, and the kubelet starts it again. */
const attemptsMax = 300;

export interface Preparation {
  readonly api: ApiServer;
  readonly pod: Pick<Pod, 'name' | 'uid'>;
  readonly config: Config;
}

/** Whether this pod holds the right to create the cluster. At most one pod ever does. */
async function mayFound({ api, pod }: Preparation): Promise<boolean> {
  const record = await readRecord(api);
  if (record.clusterId !== undefined) return false;
  // A running agent proves that there is a cluster, even if its record was deleted.
  if ((await listPods(api, 'Running')).some(({ name }) => name !== pod.name)) return false;
  if (record.founder !== undefined) return record.founder === pod.name;
  await record.update({ founder: pod.name });
  return true;
}

/** Joins if a token is there. Otherwise it asks for one and throws the reason to wait. */
async function join({ api, pod, config }: Preparation, folder: DataFolder): Promise<void> {
  const { role, zone, rank } = config;
  const { request, token, refusal } = await readEntry(api, role, pod.name);
  if (token === null) {
    if (request !== pod.uid) await writeJoinEntry(api, role, pod.name, { request: pod.uid });
    const why =
      refusal ??
      'no master has answered yet. If the masters have lost their volumes, see docs/kubernetes.md';
    throw new AgentError('unavailable', `waiting for a join token: ${why}`);
  }
  // A token is tried once. The next one names the masters' current addresses.
  await writeJoinEntry(api, role, pod.name, { request: null, token: null, refusal: null });
  await joinCluster(folder, token, { name: pod.name, zone, rank }, createSystemClock());
}

/** One attempt. It throws unless the agent may start. */
export async function prepareOnce(preparation: Preparation, folder: DataFolder): Promise<void> {
  const { api, pod, config } = preparation;
  if (mayBegin(folder.path, folder.node())) {
    const founds = config.role === 'master' && (await mayFound(preparation));
    const { zone, rank, workersMayLead } = config;
    const first = { name: pod.name, zone, rank, workersMayLead };
    if (founds) await bootstrapCluster(folder, first, Date.now());
    else await join(preparation, folder);
  }
  const node = folder.node();
  if (node?.state === 'founding') await recordCluster(api, node.clusterId);
  if (node?.state === 'member' && node.left)
    throw new AgentError(
      'forbidden',
      `${node.name} has left its cluster; to join again, delete this pod and its volume claim`,
    );
}

export async function preparePod(preparation: Preparation, io: Io): Promise<void> {
  const folder = openDataFolder(preparation.config.data);
  try {
    // With `fsGroup`, mounting a volume may open every file to the group. This closes the way in.
    await chmod(folder.path, 0o700);
    let said = '';
    for (let attempts = 1; ; attempts++)
      try {
        await prepareOnce(preparation, folder);
        io.out(`${preparation.pod.name} is certified\n`);
        return;
      } catch (thrown) {
        if (attempts === attemptsMax || folder.node()?.state === 'member') throw thrown;
        const { message } = asAgentError(thrown);
        if (message !== said) io.err(`${message}\n`);
        said = message;
        await wait(retryMs);
      }
  } finally {
    folder.release();
  }
}
