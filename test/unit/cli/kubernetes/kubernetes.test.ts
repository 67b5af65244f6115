/** The races and refusals of the pods' set-up, which real containers seldom meet. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { AgentError } from '#base/error.ts';
import { type ApiServer, ownPod } from '#cli/kubernetes/api-server.ts';
import { type AdmittingAgent, admitPods } from '#cli/kubernetes/duties.ts';
import { publishLeader } from '#cli/kubernetes/leader-endpoint.ts';
import { readEntry, readRecord, writeJoinEntry } from '#cli/kubernetes/objects.ts';
import { prepareOnce } from '#cli/kubernetes/prepare.ts';
import { loadConfig } from '#cluster/config/config.ts';
import { openDataFolder } from '#cluster/datadir/data-folder.ts';
import { createFakeApiServer } from './fake-api-server.ts';

/** A master's pod with an empty volume. */
function newMaster(name: string) {
  const data = mkdtempSync(join(tmpdir(), 'bellwether-pod-'));
  const folder = openDataFolder(data);
  onTestFinished(() => {
    folder.release();
    rmSync(data, { recursive: true });
  });
  const config = loadConfig({ file: null, env: {}, flags: { role: 'master', nodeId: name, data } });
  const pod = { name, uid: `uid-${name}` };
  return { folder, attempt: (api: ApiServer) => prepareOnce({ api, pod, config }, folder) };
}

test('of three masters that start together, one creates the cluster', async () => {
  const { api } = createFakeApiServer();
  const masters = ['m0', 'm1', 'm2'].map(newMaster);
  for (const _ of [1, 2]) await Promise.allSettled(masters.map(({ attempt }) => attempt(api)));
  const { clusterId } = await readRecord(api);
  expect(masters.map(({ folder }) => folder.node())).toMatchObject([{ clusterId }, null, null]);
});

test('the founder does not create a second cluster on a new volume', async () => {
  const { api } = createFakeApiServer();
  await newMaster('m0').attempt(api);
  await expect(newMaster('m0').attempt(api)).rejects.toThrow('waiting for a join token');
  expect(await readEntry(api, 'master', 'm0')).toMatchObject({ request: 'uid-m0' });
});

test('no master creates a second cluster while an agent runs, even without the record', async () => {
  const { api, pods } = createFakeApiServer();
  pods.push({ name: 'w0', role: 'worker', phase: 'Running' });
  await expect(newMaster('m0').attempt(api)).rejects.toThrow('waiting for a join token');
});

test('a founder that could not record its cluster does so before it starts', async () => {
  const { api } = createFakeApiServer();
  const { attempt, folder } = newMaster('m0');
  const merge: ApiServer['merge'] = (path, patch) =>
    folder.node() === null ? api.merge(path, patch) : Promise.reject(new Error('down'));
  await expect(attempt({ ...api, merge })).rejects.toThrow('down');
  const made = folder.node();
  await attempt(api);
  expect(made).toMatchObject({ clusterId: (await readRecord(api)).clusterId });
});

/** A master whose only other member is `w1`, which is alive. */
const master = {
  member: async (name: string) => (name === 'w1' ? {} : null),
  operations: { forget: () => Promise.reject(new AgentError('conflict', 'it is alive')) },
  identity: () => ({
    createToken: async (asked: { role: string; name: string }) => ({
      token: `${asked.role} ${asked.name}`,
    }),
  }),
} as unknown as AdmittingAgent;

test("a request is answered only for a waiting pod of the Secret's role", async () => {
  const { api, pods } = createFakeApiServer();
  pods.push({ name: 'm1', role: 'master', phase: 'Pending' });
  pods.push({ name: 'w4', role: 'worker', phase: 'Running' });
  for (const name of ['w0', 'w1', 'w2']) pods.push({ name, role: 'worker', phase: 'Pending' });
  const names = ['w0', 'w1', 'w2', 'w3', 'w4', 'm1'];
  for (const name of names) await writeJoinEntry(api, 'worker', name, { request: `uid-${name}` });
  await writeJoinEntry(api, 'worker', 'w2', { request: 'uid-of-an-earlier-pod' });
  await admitPods(api, master);
  const entries = await Promise.all(names.map((name) => readEntry(api, 'worker', name)));
  expect(entries.map(({ token, refusal }) => token ?? refusal)).toEqual([
    'worker w0',
    'it is alive',
    ...[null, null, null, null],
  ]);
  expect(await readEntry(api, 'master', 'm1')).toMatchObject({ token: null });
});

test("a former leader's delayed write does not replace its successor's address", async () => {
  const { api, objects } = createFakeApiServer();
  const publish = (through: ApiServer, ip: string) =>
    publishLeader(through, {
      pod: { name: ip, uid: ip, ip },
      ports: { http: 9099, mcp: 9998 },
      isActing: () => true,
    });
  await publish(api, '10.0.0.1');
  const apply: ApiServer['apply'] = async (path, object) => {
    await publish(api, '10.0.0.3');
    await api.apply(path, object);
  };
  await expect(publish({ ...api, apply }, '10.0.0.2')).rejects.toThrow('has changed');
  expect(objects.get('endpointslices/bellwether-leader')).toMatchObject({
    endpoints: [{ addresses: ['10.0.0.3'] }],
  });
});

test('outside a pod, the missing variable is named', () => {
  expect(() => ownPod({})).toThrow('POD_NAME is not set');
});
