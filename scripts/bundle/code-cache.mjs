// Fills the cache of compiled code beside a bundle (src/base/system/code-cache.ts). Three agents run on
// loopback. The first admits the others, leads, follows and wins a failover, with writes in each role,
// and then saves what it has compiled. Without the cache a start only takes longer.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import { cachedDataVersionTag } from 'node:v8';
import { scriptNames } from './agent.mjs';

const runMsMax = 90_000;
const pollMs = 50;
const place = ['--http-port', '0', '--mesh-port', '0', '--mesh-host', '127.0.0.1'];
const preload = new URL('save-on-request.mjs', import.meta.url).href;

/** The builder's own settings must not reach these agents, and they must fetch no model. */
function envOf(home) {
  const others = Object.entries(process.env).filter(([name]) => !name.startsWith('BELLWETHER_'));
  return {
    ...Object.fromEntries(others),
    HOME: home,
    XDG_CONFIG_HOME: home,
    XDG_CACHE_HOME: home,
    BELLWETHER_INDEX_ENABLED: 'false',
  };
}

function createRun(folder, home, signal) {
  const bundle = join(folder, 'bellwether.mjs');
  const env = envOf(home);
  const agents = new Map();
  const read = (name, file) => readFileSync(join(home, name, file), 'utf8').trim();

  function start(name, words, more = {}) {
    const args = [bundle, ...words, '--data', join(home, name), ...place, '--parent-pipe'];
    const how = { env: { ...env, ...more }, stdio: ['pipe', 'ignore', 'ignore'] };
    const child = spawn(process.execPath, args, how);
    agents.set(name, { child, ended: once(child, 'exit') });
  }

  async function kill(name) {
    const { child, ended } = agents.get(name);
    child.kill('SIGKILL');
    await ended;
  }

  async function ask(name, method, path, body) {
    const isFile = body instanceof Uint8Array;
    const headers = {
      authorization: `Bearer ${read(name, 'http.token')}`,
      ...(body && { 'content-type': isFile ? 'application/octet-stream' : 'application/json' }),
    };
    const request = { method, headers, signal, body: isFile ? body : JSON.stringify(body) };
    const response = await fetch(read(name, 'http.url') + path, request);
    if (!response.ok) throw new Error(`${name}: ${method} ${path}: ${await response.text()}`);
    return response.json();
  }

  /** Repeats `attempt` until it returns something truthy, and returns that. */
  async function until(what, attempt) {
    let failure = '';
    while (!signal.aborted) {
      try {
        const result = await attempt();
        if (result) return result;
      } catch (thrown) {
        failure = `: ${thrown.message}`;
      }
      const ended = [...agents].find(([, { child }]) => child.exitCode !== null);
      if (ended) throw new Error(`the agent ${ended[0]} exited with ${ended[1].child.exitCode}`);
      await wait(pollMs);
    }
    throw new Error(`no ${what} within ${runMsMax / 1000} s${failure}`);
  }

  const end = () => Promise.all([...agents.keys()].map(kill));
  return { start, kill, ask, until, end };
}

async function exercise({ start, kill, ask, until }, home, caches) {
  const request = join(home, 'save');
  const saving = { NODE_OPTIONS: `--import=${preload}`, BELLWETHER_SAVE_REQUEST: request };
  const askFirst = (...what) => until(`answer to ${what[1]}`, () => ask('first', ...what));
  const leads = (name) => until(`lead of ${name}`, () => ask(name, 'GET', '/leader'));
  async function writeAndRead(key) {
    for (let n = 0; n < 5; n++) await askFirst('PUT', `/v1/index/knowledge_graph/${key}`, { n });
    await askFirst('GET', `/v1/index/knowledge_graph/${key}`);
    await askFirst('POST', `/v1/content?name=${key}`, Buffer.from(key));
  }

  start('first', ['agent', '--role', 'master', '--node-id', 'first', '--start-cluster'], saving);
  await leads('first');
  for (const name of ['second', 'third']) {
    const { token } = await askFirst('POST', '/v1/tokens', { name, role: 'worker' });
    start(name, ['join', token]);
  }
  await until('three voters', async () => {
    const { election } = await ask('first', 'GET', '/status');
    return election.voters.length === 3;
  });
  await writeAndRead('leading');
  await askFirst('POST', '/v1/leader/transfer', { to: 'third' });
  await leads('third');
  await writeAndRead('following');
  await kill('third');
  await askFirst('PUT', '/v1/index/knowledge_graph/failover', {});
  await leads('first');
  writeFileSync(request, '');
  await until('caches', () => caches.every((path) => existsSync(path)));
}

/** `folder`: that of the bundle. */
export async function fillCache(folder) {
  mkdirSync(join(folder, 'cache'), { recursive: true });
  const caches = scriptNames.map((name) => join(folder, 'cache', `${name}.bin`));
  const home = mkdtempSync(join(tmpdir(), 'bellwether-build-'));
  const run = createRun(folder, home, AbortSignal.timeout(runMsMax));
  try {
    await exercise(run, home, caches);
    // At their start the agents wrote caches of their own, which have less and would be preferred.
    rmSync(join(folder, 'cache', String(cachedDataVersionTag())), { recursive: true, force: true });
  } catch (thrown) {
    // A slow or narrow machine is no reason to be left without a bundle.
    console.error(`no code cache, starts take longer: ${thrown.message}`);
  } finally {
    await run.end();
    rmSync(home, { recursive: true });
  }
}
