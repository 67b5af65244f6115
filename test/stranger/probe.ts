/** Becomes the user `nobody`, tries all that standard input lists, and prints what it has got. */
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { Agent, type RequestOptions, request } from 'node:http';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';

export type Listener = Pick<RequestOptions, 'host' | 'port' | 'socketPath'>;

export interface Attempt {
  readonly method: string;
  readonly path: string;
  readonly body?: string;
}

export interface Plan {
  readonly listeners: readonly Listener[];
  readonly attempts: readonly Attempt[];
  readonly paths: readonly string[];
}

export interface Seen {
  readonly where: string;
  readonly attempt?: Attempt;
  /** 0 without an answer in HTTP. */
  readonly status: number;
  readonly text: string;
}

const nobody = 65_534;
/** An event stream never ends. */
const streamMsMax = 2000;
const answerMsMax = 30_000;
const attemptsAtOnce = 8;
const agent = new Agent({ keepAlive: true });

function ask(listener: Listener, attempt: Attempt): Promise<Seen> {
  const { promise, resolve } = Promise.withResolvers<Seen>();
  const seen = { where: Object.values(listener).join(':'), attempt, status: 0, text: '' };
  const headers = {
    accept: 'application/json, text/event-stream, */*',
    ...(attempt.body && { 'content-type': 'application/json' }),
  };
  const how = { ...listener, ...attempt, headers, agent, signal: AbortSignal.timeout(answerMsMax) };
  const asking = request(how, (answer) => {
    Object.assign(seen, { status: answer.statusCode, text: answer.rawHeaders.join('\n') });
    answer.on('error', () => undefined).setEncoding('latin1');
    answer.on('data', (chunk) => {
      seen.text += chunk;
    });
    const timer = setTimeout(() => asking.destroy(), streamMsMax);
    answer.on('close', () => clearTimeout(timer));
  });
  asking.on('error', (error) => {
    seen.text += `${Object(error).rawPacket ?? error}`;
  });
  asking.on('close', () => resolve(seen)).end(attempt.body);
  return promise;
}

async function tryListener(listener: Listener, attempts: readonly Attempt[]): Promise<Seen[]> {
  const all = [await ask(listener, { method: 'GET', path: '/' })];
  if (all[0]?.status === 0) return all;
  // A daemon that lets the stranger in may wait for content, so several attempts run at once.
  const rest = attempts.values();
  async function work(): Promise<void> {
    for (const attempt of rest) all.push(await ask(listener, attempt));
  }
  await Promise.all(Array.from({ length: attemptsAtOnce }, work));
  return all;
}

function readable(path: string): Seen[] {
  try {
    if (statSync(path).isDirectory())
      return readdirSync(path).flatMap((name) => readable(join(path, name)));
    return [{ where: path, status: 0, text: readFileSync(path, 'latin1') }];
  } catch (thrown) {
    if (['EACCES', 'ENOENT', 'ESRCH', 'ENXIO'].includes(Object(thrown).code)) return [];
    throw thrown;
  }
}

const plan = (await json(process.stdin)) as Plan;
process.setgroups?.([]);
process.setgid?.(nobody);
process.setuid?.(nobody);
const answers = await Promise.all(plan.listeners.map((one) => tryListener(one, plan.attempts)));
process.stdout.write(JSON.stringify([...answers.flat(), ...plan.paths.flatMap(readable)]));
agent.destroy();
