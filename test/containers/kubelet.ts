/**
 * A stand-in for the kubelet, which runs the API server's pods as Docker containers. Commands,
 * variables, mounts, user, limits, the readiness probe and the preStop hook all come from the pod.
 * Every pod gets a new address. It restarts no agent: a crash fails the test.
 */
import { chmodSync, chownSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import { execa } from 'execa';
import { type ControlPlane, namespace } from './control-plane.ts';
import { docker, logsOf } from './docker.ts';

export const network = { name: 'bellwether-pods', prefix: '172.30.98.' };

interface Container {
  readonly name: string;
  readonly image: string;
  readonly args: string[];
  readonly env: { name: string; value?: string; valueFrom?: { fieldRef: { fieldPath: string } } }[];
  readonly ports: { name: string; containerPort: number }[];
  readonly volumeMounts: { name: string; mountPath: string; readOnly?: boolean }[];
  readonly resources: { limits: { memory: string } };
  readonly readinessProbe: { httpGet: { path: string; port: string } };
  readonly livenessProbe: Container['readinessProbe'];
  readonly lifecycle: { preStop: { exec: { command: string[] } } };
}

interface Volume {
  readonly name: string;
  readonly persistentVolumeClaim?: { claimName: string };
  readonly configMap?: { name: string };
  readonly projected?: object;
}

interface Pod {
  readonly metadata: {
    name: string;
    uid: string;
    labels: Record<string, string>;
    deletionTimestamp?: string;
  };
  readonly spec: {
    subdomain: string;
    serviceAccountName: string;
    terminationGracePeriodSeconds: number;
    securityContext: { runAsUser: number; runAsGroup: number; fsGroup: number };
    volumes: Volume[];
    initContainers: [Container];
    containers: [Container];
  };
}

interface Policy {
  readonly spec: Record<'ingress' | 'egress', { ports: { port: number; protocol: string }[] }[]>;
}

export interface RunningPod {
  readonly pod: Pod;
  readonly ip: string;
  /** The prefix of its containers' names, and the name of the one that holds its network. */
  readonly id: string;
  phase: 'starting' | 'running' | 'stopping' | 'gone';
  isReady: boolean;
}

function environmentOf({ pod, ip }: RunningPod, container: Container): Record<string, string> {
  const { name, uid, labels } = pod.metadata;
  const fields: Record<string, string> = {
    'metadata.name': name,
    'metadata.uid': uid,
    'metadata.namespace': namespace,
    'status.podIP': ip,
  };
  for (const [key, value] of Object.entries(labels)) fields[`metadata.labels['${key}']`] = value;
  const env: Record<string, string> = {};
  for (const { name, value = '', valueFrom } of container.env)
    env[name] = valueFrom ? (fields[valueFrom.fieldRef.fieldPath] ?? '') : expand(value, env);
  return env;
}

const expand = (text: string, env: Record<string, string>): string =>
  text.replace(/\$\((\w+)\)/g, (whole, name: string) => env[name] ?? whole);

/** Whether a probe of the agent's container succeeds. Like the kubelet, it sends no token. */
export function passes({ pod, ip }: RunningPod, probe: 'readinessProbe' | 'livenessProbe') {
  const [container] = pod.spec.containers;
  const { path, port } = container[probe].httpGet;
  const number = container.ports.find(({ name }) => name === port)?.containerPort;
  return fetch(`http://${ip}:${number}${path}`, { signal: AbortSignal.timeout(2000) }).then(
    async (answer) => (await answer.text()) !== '' && answer.ok,
    () => false,
  );
}

export type Kubelet = ReturnType<typeof startKubelet>;

export function startKubelet(plane: ControlPlane) {
  const dir = mkdtempSync(join(tmpdir(), 'bellwether-kubelet-'));
  const started: RunningPod[] = [];
  const failures: unknown[] = [];
  /** Pods with these names are not started. */
  const held = new Set<string>();
  const stopping = new AbortController();

  async function filesOf({ pod }: RunningPod, volume: Volume): Promise<Record<string, string>> {
    type Found = { data: Record<string, string>; status: { token: string } };
    if (volume.configMap)
      return (await plane.call<Found>('GET', `configmaps/${volume.configMap.name}`)).data;
    if (!volume.projected) return {};
    const path = `serviceaccounts/${pod.spec.serviceAccountName}/token`;
    const { token } = (await plane.call<Found>('POST', path, {})).status;
    return { token, namespace, 'ca.crt': plane.ca };
  }

  /** A claim keeps its folder for as long as it exists. The folder's root is set by `fsGroup`. */
  async function folderOf(running: RunningPod, volume: Volume): Promise<string> {
    const claim = volume.persistentVolumeClaim?.claimName;
    const owner = claim ? await plane.call<Pod>('GET', `persistentvolumeclaims/${claim}`) : null;
    const folder = join(dir, `${(owner ?? running.pod).metadata.uid}-${volume.name}`);
    mkdirSync(folder, { recursive: true });
    chownSync(folder, 0, running.pod.spec.securityContext.fsGroup);
    chmodSync(folder, 0o2775);
    for (const [name, text] of Object.entries(await filesOf(running, volume)))
      writeFileSync(join(folder, name), text);
    return folder;
  }

  async function run(running: RunningPod, container: Container): Promise<string> {
    const { securityContext: user, volumes } = running.pod.spec;
    const server = { KUBERNETES_SERVICE_HOST: plane.host, KUBERNETES_SERVICE_PORT: plane.port };
    const env = environmentOf(running, container);
    // The containers have no way out, so they cannot download the embedding model.
    const all = { ...env, ...server, BELLWETHER_INDEX_EMBEDDER: 'none' };
    const flags = Object.entries(all).map(([name, value]) => `--env=${name}=${value}`);
    for (const { name, mountPath, readOnly } of container.volumeMounts) {
      const folder = await folderOf(running, volumes.find((one) => one.name === name) as Volume);
      flags.push(`--volume=${folder}:${mountPath}:${readOnly ? 'ro' : 'rw'}`);
    }
    return docker(
      ...['run', '--detach', '--no-healthcheck', `--name=${running.id}-${container.name}`],
      ...[`--network=container:${running.id}`, `--pid=container:${running.id}`],
      ...['--read-only', '--cap-drop=ALL', '--security-opt=no-new-privileges'],
      `--user=${user.runAsUser}:${user.runAsGroup}`,
      `--memory=${container.resources.limits.memory.replace(/i$/, '')}`,
      ...[...flags, container.image, ...container.args.map((word) => expand(word, env))],
    );
  }

  /** Drops all traffic except that on the NetworkPolicies' ports. Their selectors are ignored. */
  async function applyPolicies({ id }: RunningPod): Promise<void> {
    const { stdout } = await plane.kubectl('get', 'networkpolicies', '--output=json');
    const policies = (JSON.parse(stdout) as { items: Policy[] }).items;
    const chain = (name: string, card: string, direction: keyof Policy['spec']): string[] => [
      `-A ${name} ${card} lo -j ACCEPT`,
      `-A ${name} -m conntrack --ctstate ESTABLISHED,RELATED -j ACCEPT`,
      ...policies
        .flatMap(({ spec }) => spec[direction].flatMap(({ ports }) => ports))
        .map(({ port, protocol }) => `-A ${name} -p ${protocol} --dport ${port} -j ACCEPT`),
      `-A ${name} -j DROP`,
    ];
    const rules = [...chain('INPUT', '-i', 'ingress'), ...chain('OUTPUT', '-o', 'egress')];
    const pid = await docker('inspect', '--format={{.State.Pid}}', id);
    const input = ['*filter', ...rules, 'COMMIT', ''].join('\n');
    await execa('nsenter', ['--target', pid, '--net', 'iptables-restore', '--noflush'], { input });
  }

  const report = ({ pod }: RunningPod, status: object) =>
    plane.call('PATCH', `pods/${pod.metadata.name}/status`, { status });

  async function start(running: RunningPod): Promise<void> {
    const { id, ip, pod } = running;
    const { name } = pod.metadata;
    const target = { kind: 'Node', name: 'docker' };
    await plane.call('POST', `pods/${name}/binding`, { metadata: { name }, target });
    await docker(
      ...['run', '--detach', '--init', `--name=${id}`, `--hostname=${name}`, `--ip=${ip}`],
      ...[`--network=${network.name}`, `--network-alias=${name}.${pod.spec.subdomain}`],
      ...['--no-healthcheck', '--entrypoint=sleep', pod.spec.containers[0].image, 'infinity'],
    );
    await applyPolicies(running);
    const code = await docker('wait', await run(running, pod.spec.initContainers[0]));
    if (code !== '0') throw new Error(`the init container of ${name} exited with code ${code}`);
    await run(running, pod.spec.containers[0]);
    await report(running, { phase: 'Running', podIP: ip });
    running.phase = 'running';
  }

  async function probe(running: RunningPod): Promise<void> {
    const isReady = await passes(running, 'readinessProbe');
    if (isReady === running.isReady || running.phase !== 'running') return;
    await report(running, { conditions: [{ type: 'Ready', status: isReady ? 'True' : 'False' }] });
    running.isReady = isReady;
  }

  /** Kills the pod's processes at once, as a power cut does. Its StatefulSet then replaces it. */
  async function kill(running: RunningPod): Promise<void> {
    running.phase = 'gone';
    await docker('kill', running.id);
    await plane.call('DELETE', `pods/${running.pod.metadata.name}?gracePeriodSeconds=0`);
  }

  async function terminate(running: RunningPod): Promise<void> {
    running.phase = 'stopping';
    const { containers, terminationGracePeriodSeconds: grace } = running.pod.spec;
    const agent = `${running.id}-agent`;
    await docker('exec', agent, ...containers[0].lifecycle.preStop.exec.command);
    await docker('stop', '-t', String(grace), agent);
    await kill(running);
  }

  /** Work on a pod that a test has killed meanwhile is expected to fail. */
  const watch = (running: RunningPod, work: Promise<void>): Promise<void> =>
    work.catch((thrown) => void (running.phase === 'gone' || failures.push(thrown)));

  async function follow(pod: Pod): Promise<void> {
    const { name, uid, deletionTimestamp } = pod.metadata;
    const known = started.find((one) => one.pod.metadata.uid === uid);
    if (known?.phase === 'running' && deletionTimestamp) void watch(known, terminate(known));
    else if (known?.phase === 'running') await watch(known, probe(known));
    if (known !== undefined || held.has(name)) return;
    const [id, ip] = [`${name}-${uid.slice(0, 8)}`, `${network.prefix}${10 + started.length}`];
    const running: RunningPod = { pod, id, ip, phase: 'starting', isReady: false };
    started.push(running);
    void watch(running, start(running));
  }

  const loop = (async () => {
    for (; !stopping.signal.aborted; await wait(500))
      await Promise.all((await plane.call<{ items: Pod[] }>('GET', 'pods')).items.map(follow));
  })();
  const pods = (): RunningPod[] => started.filter(({ phase }) => phase !== 'gone');

  return {
    held,
    failures,
    pods,
    kill,
    async printLogs(): Promise<void> {
      for (const { id } of pods()) {
        const text = `${await logsOf(`${id}-prepare`)}\n${await logsOf(`${id}-agent`)}`;
        console.error(`--- ${id}\n${text.split('\n').slice(-15).join('\n')}`);
      }
    },
    async stop(): Promise<void> {
      stopping.abort();
      await loop;
      for (const running of started) running.phase = 'gone';
      const filters = started.map(({ id }) => `--filter=name=${id}`);
      const all = started.length > 0 ? await docker('ps', '--all', '--quiet', ...filters) : '';
      if (all !== '') await docker('rm', '--force', '--volumes', ...all.split('\n'));
      rmSync(dir, { recursive: true });
    },
  };
}
