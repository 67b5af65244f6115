/** Runs command lines against a fake agent, with a scratch folder that is also the home folder. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { onTestFinished } from 'vitest';
import { createHttpServer } from '#api/http/server/server.ts';
import type { Io } from '#cli/io.ts';
import { runProgram } from '#cli/program.ts';
import { createTestAgent, token } from '../api/http/test-agent.ts';

export function scratchHome() {
  const home = mkdtempSync(join(tmpdir(), 'bellwether-input-'));
  onTestFinished(() => rmSync(home, { recursive: true, force: true }));
  const write = (path: string, content: string | Uint8Array = path): string => {
    mkdirSync(dirname(join(home, path)), { recursive: true });
    writeFileSync(join(home, path), content);
    return join(home, path);
  };
  async function run(argv: readonly string[], env: Io['env'] = {}, screen?: Io['screen']) {
    const [out, err]: [string[], string[]] = [[], []];
    const code = await runProgram(argv, {
      out: (text) => void out.push(text),
      err: (text) => void err.push(text),
      watched: false,
      screen,
      env: { HOME: home, ...env },
    });
    return { code, out: out.join(''), err: err.join('') };
  }
  return { home, write, run };
}

export async function commandLine() {
  const scratch = scratchHome();
  const agent = createTestAgent();
  const options = { host: '127.0.0.1', port: 0, names: [], version: '0', onBug: () => undefined };
  const server = createHttpServer(agent, options);
  const url = `http://127.0.0.1:${(await server.listen()).port}`;
  onTestFinished(() => server.close());
  const run = (argv: readonly string[], env: Io['env'] = {}) =>
    scratch.run(argv, { BELLWETHER_URL: url, BELLWETHER_TOKEN: token, ...env });
  /** Sends a JSON body to a route. */
  async function send(method: string, path: string, body: string) {
    const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/json' };
    const answer = await fetch(`${url}${path}`, { method, headers, body });
    return { status: answer.status, body: await answer.json() };
  }
  return { ...scratch, agent, url, run, send };
}
