/**
 * A real Kubernetes control plane from conda-forge: etcd, kube-apiserver with RBAC and Pod
 * Security, and the controllers of StatefulSets and disruption budgets. It has no nodes.
 */
import { generateKeyPairSync, randomUUID } from 'node:crypto';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { homedir, tmpdir } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import { Agent, request } from 'undici';
import { vi } from 'vitest';
import { freePorts } from '../e2e/ports.ts';

const programs = join(homedir(), '.cache/bellwether/kubernetes');
const program = (name: string): string => join(programs, 'bin', name);

export const namespace = 'bellwether';
export const manifests = (path = ''): string =>
  join(import.meta.dirname, '../../config/kubernetes', path);

async function install(): Promise<void> {
  if (existsSync(program('kube-apiserver'))) return;
  const packages = ['kubernetes-server=1.34', 'kubernetes-client=1.34', 'etcd'];
  await execa('micromamba', ['create', '-yq', '-p', programs, '-c', 'conda-forge', ...packages]);
}

function writeCredentials(file: (name: string) => string, server: string, token: string): void {
  const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
  writeFileSync(file('accounts.key'), privateKey.export({ type: 'pkcs1', format: 'pem' }));
  writeFileSync(file('tokens.csv'), `${token},admin,admin,system:masters\n`);
  const cluster = { server, 'certificate-authority': file('apiserver.crt') };
  const kubeconfig = {
    'current-context': 'test',
    contexts: [{ name: 'test', context: { cluster: 'test', user: 'admin', namespace } }],
    clusters: [{ name: 'test', cluster }],
    users: [{ name: 'admin', user: { token } }],
  };
  writeFileSync(file('kubeconfig'), JSON.stringify(kubeconfig));
}

export type ControlPlane = Awaited<ReturnType<typeof startControlPlane>>;

/** The API server listens only at `host`. */
export async function startControlPlane(host: string, port: number) {
  await install();
  const dir = mkdtempSync(join(tmpdir(), 'bellwether-kubernetes-'));
  const file = (name: string): string => join(dir, name);
  const [server, token] = [`https://${host}:${port}`, randomUUID()];
  writeCredentials(file, server, token);
  const stopping = new AbortController();
  const ended: Promise<unknown>[] = [];
  function start(name: string, flags: Record<string, string | number>): void {
    const args = Object.entries(flags).map(([flag, value]) => `--${flag}=${value}`);
    const options = { cancelSignal: stopping.signal, killSignal: 'SIGKILL' } as const;
    const child = execa(program(name), args, { ...options, reject: false });
    ended.push(child.then(({ isCanceled, stderr }) => isCanceled || console.error(stderr)));
  }
  async function stop(): Promise<void> {
    stopping.abort();
    await Promise.all(ended);
    rmSync(dir, { recursive: true });
  }
  const own = [`--kubeconfig=${file('kubeconfig')}`, `--cache-dir=${file('cache')}`];
  const kubectl = (...args: readonly string[]) => execa(program('kubectl'), [...own, ...args]);

  const [etcd, etcdPeers] = (await freePorts(2)).map((free) => `http://127.0.0.1:${free}`);
  start('etcd', {
    'data-dir': file('etcd'),
    'listen-client-urls': `${etcd}`,
    'advertise-client-urls': `${etcd}`,
    'listen-peer-urls': `${etcdPeers}`,
  });
  start('kube-apiserver', {
    'etcd-servers': `${etcd}`,
    'bind-address': host,
    'advertise-address': host,
    'secure-port': port,
    'cert-dir': dir,
    'token-auth-file': file('tokens.csv'),
    'authorization-mode': 'RBAC',
    'service-account-issuer': server,
    'service-account-key-file': file('accounts.key'),
    'service-account-signing-key-file': file('accounts.key'),
    'service-cluster-ip-range': '10.96.0.0/24',
    'endpoint-reconciler-type': 'none',
  });
  try {
    await vi.waitFor(() => kubectl('get', '--raw=/readyz'), { timeout: 120_000, interval: 1000 });
  } catch (thrown) {
    await stop();
    throw thrown;
  }
  start('kube-controller-manager', {
    kubeconfig: file('kubeconfig'),
    controllers: 'statefulset,disruption,persistentvolumeclaim-protection-controller',
    'leader-elect': 'false',
    'secure-port': 0,
  });

  const ca = readFileSync(file('apiserver.crt'), 'utf8');
  const dispatcher = new Agent({ connect: { ca } });
  /** A request as the administrator, below the namespace. Cheaper than kubectl. */
  async function call<T>(method: string, path: string, body?: object): Promise<T> {
    const group = path.startsWith('endpointslices') ? 'apis/discovery.k8s.io/v1' : 'api/v1';
    const type = method === 'PATCH' ? 'application/merge-patch+json' : 'application/json';
    const answer = await request(`${server}/${group}/namespaces/${namespace}/${path}`, {
      method,
      dispatcher,
      headers: { authorization: `Bearer ${token}`, 'content-type': type },
      body: body === undefined ? null : JSON.stringify(body),
    });
    const text = await answer.body.text();
    if (answer.statusCode >= 300) throw new Error(`${method} ${path}: ${text}`);
    return JSON.parse(text) as T;
  }
  return { host, port, ca, kubectl, call, stop };
}
