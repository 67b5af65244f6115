/**
 * The pods of config/kubernetes as containers, against a real API server and StatefulSet
 * controller. The tests of one group build on each other.
 */
import { request } from 'undici';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import type { StatusPage } from '#fleet/status/status-document.ts';
import { type ControlPlane, manifests, startControlPlane } from './control-plane.ts';
import { docker, logsOf, soon } from './docker.ts';
import { type Kubelet, network, passes, type RunningPod, startKubelet } from './kubelet.ts';

let plane: ControlPlane;
let kubelet: Kubelet;

/** Gives the enclosing group a control plane of its own. */
function withKubernetes(): void {
  beforeAll(async () => {
    await docker('network', 'create', '--internal', `--subnet=${network.prefix}0/24`, network.name);
    plane = await startControlPlane(`${network.prefix}1`, 6443);
    kubelet = startKubelet(plane);
  });
  afterEach(async ({ task }) => {
    if (task.result?.state === 'fail') await kubelet.printLogs();
    expect(kubelet.failures.splice(0)).toEqual([]);
  });
  afterAll(async () => {
    await kubelet?.stop();
    await plane?.stop();
    await docker('network', 'rm', network.name);
  });
}

const nameOf = ({ pod }: RunningPod): string => pod.metadata.name.replace('bellwether-', '');
const ready = (): RunningPod[] =>
  kubelet.pods().filter(({ isReady, phase }) => isReady && phase === 'running');
const untilReady = (count: number) => soon(() => ready().length).toBe(count);
const hold = (...names: string[]): void => {
  kubelet.held.clear();
  for (const name of names) kubelet.held.add(`bellwether-${name}`);
};

function pod(name: string): RunningPod {
  const found = kubelet.pods().find((one) => nameOf(one) === name);
  if (found === undefined) throw new Error(`no pod ${name} runs`);
  return found;
}

const clusterEnv = 'eval "$(bellwether daemon env ipfs_cluster_service)"';
const exec = (name: string, ...words: string[]) =>
  docker('exec', `${pod(name).id}-agent`, ...words);
const bellwether = async <T>(name: string, ...words: string[]): Promise<T> =>
  JSON.parse(await exec(name, 'bellwether', ...words, '--json')) as T;
const status = (name: string) => bellwether<StatusPage>(name, 'status');
const keys = async (name: string): Promise<Record<string, string>> =>
  Object.fromEntries((await status(name)).members.map(({ name, peerId }) => [name, peerId]));
const record = async () =>
  (await plane.call<{ data?: Record<string, string> }>('GET', 'configmaps/bellwether-cluster'))
    .data;
const scale = (role: string, replicas: number) =>
  plane.kubectl('scale', `statefulset/bellwether-${role}`, `--replicas=${replicas}`);

/** The pod behind the leader Service, once that pod confirms that it leads. */
async function leader(): Promise<RunningPod> {
  let found: RunningPod | undefined;
  await soon(async () => {
    type Slice = { endpoints: { addresses: string[] }[] };
    const { endpoints } = await plane.call<Slice>('GET', 'endpointslices/bellwether-leader');
    const address = endpoints.flatMap(({ addresses }) => addresses).join();
    found = kubelet.pods().find(({ ip }) => ip === address);
    const signal = AbortSignal.timeout(1000);
    return found && (await fetch(`http://${found.ip}:9099/leader`, { signal })).status;
  }).toBe(200);
  return found as RunningPod;
}

async function loseVolume(name: string): Promise<void> {
  await plane.kubectl('delete', `pvc/data-bellwether-${name}`, '--wait=false');
  await kubelet.kill(pod(name));
  // A replacement that was created while the old claim still existed would wait for ever.
  await plane.kubectl('wait', '--for=delete', `pvc/data-bellwether-${name}`).catch(() => undefined);
}

describe('the base', () => {
  withKubernetes();
  let clusterId: string | undefined;
  const file = '/etc/bellwether/agent.yaml';
  let cid = '';

  test('pods that start before any master wait; masters that race create one cluster', async () => {
    hold('master-0', 'master-1', 'master-2');
    await plane.kubectl('apply', '-k', manifests());
    await soon(() => logsOf(`${pod('worker-0').id}-prepare`)).toContain('waiting for a join token');
    hold();
    await untilReady(6);
    clusterId = (await record())?.clusterId;
    for (const name of ready().map(nameOf)) {
      const { cluster, node } = await status(name);
      expect([cluster.id, node.role]).toEqual([clusterId, name.replace(/-\d$/, '')]);
    }
    await soon(async () => (await status('master-0')).election.voters.length).toBe(5);
    ({ cid } = await bellwether<{ cid: string }>('worker-0', 'add', file, '--wait'));
  });

  test('keys are private, no token is left, and only probes need none', async () => {
    expect(
      await exec('master-0', 'stat', '-c%a', '/data/node', '/data/node/authority.key'),
    ).toMatch(/^2?700\n600$/);
    for (const role of ['master', 'worker', 'leecher'])
      expect(await plane.call('GET', `secrets/bellwether-join-${role}`)).not.toHaveProperty('data');
    expect(await passes(pod('leecher-0'), 'livenessProbe')).toBe(true);
    const leading = await leader();
    const { metadata, spec } = leading.pod;
    const url = `http://${leading.ip}:9099/status`;
    expect((await fetch(url)).status).toBe(401);
    const under = async (host: string) => (await request(url, { headers: { host } })).statusCode;
    expect(await under('bellwether-leader.bellwether.svc:9099')).toBe(401);
    expect(await under(`${metadata.name}.${spec.subdomain}.bellwether.svc`)).toBe(401);
    expect(await under('other.example')).toBe(403);
  });

  test('the budget allows one eviction, and the preStop hook moves leadership', async () => {
    const old = await leader();
    const evict = (name: string) =>
      plane.call('POST', `pods/bellwether-${name}/eviction`, {
        apiVersion: 'policy/v1',
        kind: 'Eviction',
        metadata: { name: `bellwether-${name}` },
      });
    hold(nameOf(old));
    await soon(() => evict(nameOf(old))).toMatchObject({ status: 'Success' });
    await expect(evict('worker-1')).rejects.toThrow('disruption budget');
    await soon(() => old.phase).toBe('gone');
    const log = await logsOf(`${old.id}-agent`);
    expect(log).toMatch(/"acting":false[\s\S]*SIGTERM/);
    expect(await leader()).not.toBe(old);
    hold();
    await untilReady(6);
  });

  test('the leader Service leaves a leader that is cut off', async () => {
    const old = await leader();
    await docker('network', 'disconnect', network.name, old.id);
    expect(await leader()).not.toBe(old);
    await kubelet.kill(old);
    await untilReady(6);
  });

  test('a new pod joins while the founder and the last leader are dead', async () => {
    const founder = `${(await record())?.founder}`.replace('bellwether-', '');
    const dead = [...new Set([founder, nameOf(await leader())])];
    hold(...dead);
    await Promise.all(dead.map((name) => kubelet.kill(pod(name))));
    expect(dead).not.toContain(nameOf(await leader()));
    await scale('worker', 3);
    await soon(() => pod('worker-2').isReady).toBe(true);
    hold();
    await untilReady(7);
  });

  test('a pod that is scaled down and up again is the same member', async () => {
    const before = await keys('worker-0');
    await scale('worker', 2);
    await soon(() => kubelet.pods().length).toBe(6);
    await scale('worker', 3);
    await untilReady(7);
    expect(await keys('worker-2')).toEqual(before);
  });

  test('a founder without its volume rejoins, even if the record is gone too', async () => {
    const founder = `${(await record())?.founder}`;
    const name = founder.replace('bellwether-', '');
    const before = await keys('worker-0');
    hold(name);
    await loseVolume(name);
    await plane.call('PATCH', 'configmaps/bellwether-cluster', { data: null });
    hold();
    await untilReady(7);
    const { cluster, node } = await status(name);
    expect([cluster.id, node.role]).toEqual([clusterId, 'master']);
    expect(node.peerId).not.toBe(before[founder]);
    await soon(record).toEqual({ clusterId });
  });

  test('all pods come back at new addresses, in two waves', async () => {
    const before = await keys('worker-0');
    // The first wave is a minority, and finds only itself.
    hold('master-0', 'master-1', 'master-2', 'worker-2', 'leecher-0');
    await Promise.all(kubelet.pods().map(kubelet.kill));
    for (const name of ['worker-0', 'worker-1'])
      await soon(() => passes(pod(name), 'livenessProbe')).toBe(true);
    expect(ready()).toEqual([]);
    hold();
    await untilReady(7);
    await leader();
    expect(await keys('leecher-0')).toEqual(before);
    await soon(() => exec('leecher-0', 'bellwether', 'get', cid, '-o', '-')).toContain(
      'port: 4102',
    );
  });

  test('a worker leads behind the leader Service when no master may', async () => {
    for (const name of ['master-0', 'master-1', 'master-2'])
      await bellwether('worker-0', 'drain', `bellwether-${name}`);
    await soon(async () => nameOf(await leader())).toMatch(/^worker/);
    await scale('leecher', 2);
    await untilReady(8);
  });
});

const voters = ['master-0', 'master-1', 'master-2', 'worker-0', 'worker-1'];

async function replicate(file: string): Promise<void> {
  const policy = ['--min=5', '--max=5', '--wait=2m'];
  const { cid } = await bellwether<{ cid: string }>('master-0', 'add', file, ...policy);
  const sum = (await exec('master-0', 'sh', '-c', `sha256sum <${file}`)).trim();
  for (const name of voters) {
    await soon(() => exec(name, 'ipfs', 'pin', 'ls', '--type=recursive')).toContain(cid);
    expect(await exec(name, 'sh', '-c', `ipfs cat --offline ${cid} | sha256sum`)).toBe(sum);
  }
  expect(await exec('leecher-0', 'sh', '-c', `bellwether get ${cid} -o - | sha256sum`)).toBe(sum);
}

async function daemonsRun(): Promise<void> {
  await untilReady(6);
  for (const name of voters) {
    const peer = name.startsWith('master') ? 'service' : 'follow';
    const running = { state: 'running' };
    await soon(() => status(name)).toMatchObject({
      daemons: { ipfs: running, [`ipfs_cluster_${peer}`]: running },
    });
  }
}

describe('the overlay with daemons', () => {
  withKubernetes();

  test('masters run the service, workers follow, and a file reaches every kubo', async () => {
    await plane.kubectl('apply', '-k', manifests('overlays/daemons'));
    await daemonsRun();
    await replicate('/usr/bin/bash');
  });

  test('the daemons find each other again at new addresses', async () => {
    await Promise.all(kubelet.pods().map(kubelet.kill));
    await daemonsRun();
    await replicate('/usr/bin/tar');
    // Every ipfs-cluster peer reports the pins, so their own swarm works too.
    await soon(async () => {
      const report = await exec('master-0', 'bash', '-c', `${clusterEnv}; ipfs-cluster-ctl status`);
      return report.match(/: PINNED/g)?.length;
    }).toBe(10);
  });
});

describe('a rolling update', () => {
  withKubernetes();

  test('a running cluster moves to the overlay, one voter at a time', async () => {
    await plane.kubectl('apply', '-k', manifests());
    await untilReady(6);
    await soon(async () => (await status('master-0')).election.voters.length).toBe(5);
    const { cid } = await bellwether<{ cid: string }>('master-0', 'add', '/usr/bin/ls', '--wait');
    const old = kubelet.pods();
    await plane.kubectl('apply', '-k', manifests('overlays/daemons'));
    // The stand-in reports a preStop hook that did not get its turn as a failure.
    for (const left of [3, 0])
      await soon(() => old.filter(({ phase }) => phase !== 'gone').length).toBeLessThanOrEqual(
        left,
      );
    await untilReady(6);
    for (const name of ['bellwether-worker-0', 'bellwether-worker-1'])
      await bellwether('master-0', 'role', 'set', name, 'worker');
    await daemonsRun();
    await replicate('/usr/bin/bash');
    await exec('leecher-0', 'sh', '-c', `bellwether get ${cid} -o - | cmp - /usr/bin/ls`);
  });
});
