/** A real OpenSearch on a free port of loopback. `scripts/opensearch` installs it if need be. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, mkdtempSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { until } from '../e2e/ask.ts';
import { freePorts } from '../e2e/ports.ts';

export interface OpenSearch {
  readonly url: string;
  /** Resolves when its indexes answer. It keeps its port and its data from one start to the next. */
  start(): Promise<void>;
  kill(): Promise<void>;
  /** Kills it and deletes its data. */
  remove(): Promise<void>;
  call<Answer>(method: string, path: string, body?: object): Promise<Answer>;
}

const script = join(import.meta.dirname, '../../scripts/opensearch');

export async function createOpenSearch(): Promise<OpenSearch> {
  const dir = mkdtempSync(join(tmpdir(), 'bellwether-opensearch-'));
  // Under root it runs as another user.
  chmodSync(dir, 0o755);
  const [port] = await freePorts(1);
  const url = `http://127.0.0.1:${port}`;
  let child: ChildProcess | null = null;

  async function call<Answer>(method: string, path: string, body?: object): Promise<Answer> {
    const headers = { 'content-type': 'application/json' };
    const response = await fetch(`${url}${path}`, {
      method,
      headers,
      body: body ? JSON.stringify(body) : null,
    });
    if (!response.ok) throw new Error(`${method} ${path}: ${await response.text()}`);
    return (await response.json()) as Answer;
  }

  async function start(): Promise<void> {
    const started = spawn(script, ['run', dir, String(port)], {
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    child = started;
    let output = '';
    for (const stream of [started.stdout, started.stderr])
      stream.on('data', (text) => {
        output = `${output}${text}`.slice(-4000);
      });
    const isReady = async (): Promise<true | null> => {
      if (started.exitCode !== null) return true;
      const health = await call<{ status: string }>('GET', '/_cluster/health').catch(() => null);
      return health === null || health.status === 'red' ? null : true;
    };
    await until('OpenSearch', isReady, { deadlineMs: 240_000, seen: async () => output });
    if (started.exitCode !== null) throw new Error(`OpenSearch ended:\n${output}`);
  }

  async function kill(): Promise<void> {
    if (child?.kill('SIGKILL')) await once(child, 'exit');
    child = null;
  }

  return {
    url,
    start,
    kill,
    call,
    remove: async () => {
      await kill();
      await rm(dir, { recursive: true });
    },
  };
}
