/**
 * The Compose profiles. Prometheus is Debian's build in an image made here. Grafana has no package,
 * so only its configuration is checked.
 */
import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { execa } from 'execa';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { parse } from 'yaml';
import { debianProgram } from '../debian-programs.ts';
import { engineEnv, soon } from './docker.ts';

const root = join(import.meta.dirname, '../..');
const PROMETHEUS_IMAGE = 'bellwether-prometheus:testbed';

async function run(program: string, ...args: string[]): Promise<string> {
  const env = { ...engineEnv(), PROMETHEUS_IMAGE };
  return (await execa(program, args, { cwd: root, env })).stdout;
}
const compose = (...args: string[]) => run('docker-compose', ...args);
const clusterEnv = 'eval "$(bellwether daemon env ipfs_cluster_service)"';
const exec = (node: string, ...words: string[]) => compose('exec', '-T', node, ...words);

beforeAll(() => run('scripts/testbed', 'up', 'daemons'), 900_000);
afterAll(() => run('scripts/testbed', 'down'));

test('without a profile there are only the five agents and their set-up', async () => {
  const services = (await compose('config', '--services')).split('\n');
  const agents = ['leecher-1', 'master-1', 'master-2', 'worker-1', 'worker-2'];
  const all = parse(readFileSync(join(root, 'docker-compose.yml'), 'utf8'), { merge: true });
  const plain = services.filter((name) => all.services[name].profiles === undefined);
  expect(plain.sort()).toEqual([...agents, 'init', 'tokens'].sort());
});

test('the profile daemons replicates a file into three kubos', async () => {
  await soon(() => exec('kubo-3', 'bellwether', 'daemon', 'ls')).toMatch(
    /follow +managed +running/,
  );
  const add = ['add', '/usr/bin/bash', '--min=3', '--max=3', '--wait=2m', '--json'];
  const { cid } = JSON.parse(await exec('kubo-1', 'bellwether', ...add)) as { cid: string };
  for (const node of ['kubo-1', 'kubo-2', 'kubo-3'])
    await exec(node, 'sh', '-c', `ipfs cat --offline ${cid} | cmp - /usr/bin/bash`);
  await soon(async () => {
    const report = await exec(
      'kubo-2',
      'bash',
      '-c',
      `${clusterEnv}; ipfs-cluster-ctl status ${cid}`,
    );
    return report.match(/kubo-\d(?= +: PINNED)/g)?.sort();
  }).toEqual(['kubo-1', 'kubo-2', 'kubo-3']);
});

test('Prometheus scrapes both clusters, and the shipped rules notice a dead agent', async () => {
  const input = `FROM ${process.env.BASE_IMAGE}
    COPY prometheus /bin/
    RUN install -d -o nobody /prometheus
    USER nobody
    ENTRYPOINT ["/bin/prometheus"]`;
  const context = dirname(await debianProgram('prometheus'));
  const build = ['build', '--tag', PROMETHEUS_IMAGE, '--file=-', context];
  await execa('docker', build, { input, env: engineEnv() });
  await compose('--profile', 'monitoring', 'up', '--detach', 'prometheus');
  async function labels(query: string, label: string): Promise<string[]> {
    const url = `http://127.0.0.1:19090/api/v1/query?${new URLSearchParams({ query })}`;
    type Answer = { data: { result: { metric: Record<string, string> }[] } };
    const { data } = (await (await fetch(url)).json()) as Answer;
    return data.result.map(({ metric }) => `${metric[label]}`).sort();
  }
  await soon(() => labels('bellwether_has_leader == 1', 'instance')).toHaveLength(8);
  await soon(() => labels('bellwether_is_leader == 1', 'job')).toEqual([
    'bellwether',
    'bellwether-daemons',
  ]);
  await run('scripts/testbed', 'kill', 'worker-2');
  await soon(() => labels('ALERTS', 'instance')).toContain('worker-2:9099');
});

test('Grafana is given that Prometheus and the shipped dashboard', async () => {
  const { services } = parse(await compose('--profile', 'monitoring', 'config'));
  const mounted = (path: string) => {
    const mount = services.grafana.volumes.find((one: string) => one.includes(`:${path}/`));
    return parse(readFileSync(mount.split(':')[0], 'utf8'));
  };
  expect(mounted('/etc/grafana/provisioning/datasources').datasources).toMatchObject([
    { type: 'prometheus', url: 'http://prometheus:9090', isDefault: true },
  ]);
  const [provider] = mounted('/etc/grafana/provisioning/dashboards').providers;
  expect(mounted(provider.options.path).uid).toBe('bellwether');
});
