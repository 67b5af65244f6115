/** The demo with daemons keeps its files in kubo when its leader and its services are killed. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { expect, onTestFinished, test } from 'vitest';
import type { DaemonView } from '#daemons/api.ts';
import { getJson } from '../e2e/ask.ts';
import { basic, credentialsIn, fetchAsOwner } from '../e2e/owner.ts';
import { nodeBinary, programIn } from '../e2e/program.ts';
import { daemonsFolder } from './binaries.ts';

const root = join(import.meta.dirname, '../..');
const files = ['README.md', 'CHANGELOG.md', 'package-lock.json'];
const service = 'ipfs_cluster_service';
const poll = <T>(ask: () => Promise<T>) => expect.poll(ask, { timeout: 120_000, interval: 500 });

interface DemoNode {
  readonly name: string;
  readonly role: string;
  readonly statusUrl: string;
  readonly pid: number;
}

interface Demo {
  readonly nodes: readonly DemoNode[];
  readonly leader: { readonly name: string };
  readonly pins: readonly { readonly cid: string; readonly name: string }[];
}

const daemonsOf = async ({ statusUrl }: DemoNode): Promise<DaemonView[]> =>
  (await getJson<{ daemons: DaemonView[] }>(`${statusUrl}/v1/daemons`))?.daemons ?? [];

async function startDemo(engine: string): Promise<Demo> {
  const dir = mkdtempSync(join(tmpdir(), 'bellwether-e2e-'));
  const folder = join(dir, 'files');
  mkdirSync(folder);
  for (const name of files) cpSync(join(root, name), join(folder, name));
  const args = ['demo', '--daemons', '--engine', engine, '--files', folder, '--json'];
  const env = { ...process.env, TMPDIR: dir, BELLWETHER_DAEMONS_DIR: daemonsFolder() };
  const child = spawn(nodeBinary(), [programIn(dir), ...args], {
    env,
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const exited = once(child, 'exit');
  onTestFinished(async () => {
    child.kill('SIGINT');
    await exited;
    rmSync(dir, { recursive: true, force: true });
  });
  const [line] = await Promise.race([once(createInterface(child.stdout), 'line'), exited]);
  expect(line, 'the demo has ended').toEqual(expect.any(String));
  return JSON.parse(line);
}

test.each(['embedded', 'ipfs-cluster'])('its files stay with the engine %s', async (engine) => {
  const { nodes, leader, pins } = await startDemo(engine);
  const old = nodes.find(({ name }) => name === leader.name) ?? expect.unreachable();
  const heir = nodes.find((node) => node.role === 'master' && node !== old) ?? expect.unreachable();
  const ofOld = await daemonsOf(old);
  const ofHeir = await daemonsOf(heir);
  const services = (await Promise.all(nodes.map(daemonsOf)))
    .flat()
    .filter(({ type }) => type === service);
  const ask = async (type: string, path: string, method: string): Promise<string> => {
    const { url, folder } = ofHeir.find((daemon) => daemon.type === type) ?? expect.unreachable();
    const headers = { authorization: basic(credentialsIn(folder ?? '')) ?? '' };
    const answer = await fetchAsOwner(`${url}/${path}`, { method, headers }).catch(() => null);
    return answer?.ok ? answer.text() : '';
  };

  process.kill(old.pid, 'SIGKILL');
  for (const { pid } of ofOld) if (pid !== null) process.kill(-pid, 'SIGKILL');
  for (const { pid } of services)
    if (pid !== null && !ofOld.some((own) => own.pid === pid)) process.kill(-pid, 'SIGKILL');

  expect(pins.map(({ name }) => name).sort()).toEqual(files.toSorted());
  for (const { cid } of pins) {
    await poll(() => ask(service, `allocations/${cid}`, 'GET')).toContain(cid);
    await poll(() => ask('ipfs', `api/v0/pin/ls?arg=${cid}`, 'POST')).toContain('recursive');
  }
  await ask('ipfs', 'api/v0/repo/gc', 'POST');
  for (const { cid, name } of pins) {
    const text = await ask('ipfs', `api/v0/cat?offline=true&arg=${cid}`, 'POST');
    expect(text === readFileSync(join(root, name), 'utf8'), name).toBe(true);
  }
});
