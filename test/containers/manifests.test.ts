/** A real API server accepts the manifests, admits their pods, and enforces their roles. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { loadConfig } from '#cluster/config/config.ts';
import { freePorts } from '../e2e/ports.ts';
import { type ControlPlane, manifests, namespace, startControlPlane } from './control-plane.ts';
import { soon } from './docker.ts';

let plane: ControlPlane;
beforeAll(async () => {
  const [port = 0] = await freePorts(1);
  plane = await startControlPlane('127.0.0.1', port);
});
afterAll(() => plane?.stop());

interface Named {
  readonly metadata: { readonly name: string };
}
const list = async <T>(path: string) =>
  (await plane.call<{ items: (Named & T)[] }>('GET', path)).items;

test.each(['overlays/daemons', ''])('config/kubernetes/%s is accepted', async (path) => {
  const strict = ['--validate=strict', '--warnings-as-errors'];
  await plane.kubectl('apply', '-k', manifests(path), ...strict);
  await plane.kubectl('delete', 'pods', '--all', '--wait=false');
  // The StatefulSet controller's pods pass the restricted Pod Security level.
  await soon(async () => (await list('pods')).length).toBe(6);
});

test('the namespace refuses a pod that is not restricted', async () => {
  const overrides = '--overrides={"spec": {"serviceAccountName": "bellwether-leecher"}}';
  await expect(plane.kubectl('run', 'plain', '--image=bellwether', overrides)).rejects.toThrow(
    /violates PodSecurity "restricted/,
  );
});

test('applying again keeps what the pods have recorded', async () => {
  const data = { clusterId: 'abcd' };
  const paths = ['configmaps/bellwether-cluster', 'secrets/bellwether-join-worker'];
  for (const path of paths) await plane.call('PATCH', path, { data });
  await plane.kubectl('apply', '-k', manifests());
  for (const path of paths) expect(await plane.call('GET', path)).toMatchObject({ data });
});

test.each([
  ['worker', ['endpointslices.discovery.k8s.io [] [bellwether-leader] [get create patch]']],
  ['leecher', []],
])('a %s reaches only the Secret of its own role', async (role, more) => {
  const as = `--as=system:serviceaccount:${namespace}:bellwether-${role}`;
  const { stdout } = await plane.kubectl('auth', 'can-i', '--list', '--no-headers', as);
  // Every account may read the discovery paths and review its own access.
  const rights = stdout
    .split('\n')
    .filter((line) => !/^( |selfsubject)/.test(line))
    .map((line) => line.replace(/ +/g, ' '));
  expect(rights).toEqual([...more, `secrets [] [bellwether-join-${role}] [get patch]`]);
});

test('the service links of these Services change no setting', async () => {
  type Service = { spec: { ports: { port: number }[] } };
  const env: Record<string, string> = {};
  for (const { metadata, spec } of await list<Service>('services')) {
    const name = metadata.name.toUpperCase().replaceAll('-', '_');
    env[`${name}_SERVICE_HOST`] = '10.96.0.9';
    env[`${name}_SERVICE_PORT`] = `${spec.ports[0]?.port}`;
    env[`${name}_PORT`] = `tcp://10.96.0.9:${spec.ports[0]?.port}`;
  }
  expect(env).toHaveProperty('BELLWETHER_LEADER_PORT');
  const sources = { file: manifests('base/agent.yaml'), flags: { role: 'worker', data: '/none' } };
  expect(loadConfig({ ...sources, env })).toEqual(loadConfig({ ...sources, env: {} }));
});
