/** Many clients that add small files at the same time, each under its own idempotency key. */
import { randomBytes, randomUUID } from 'node:crypto';
import { setTimeout as wait } from 'node:timers/promises';
import type { Cluster } from './cluster.ts';

interface Request {
  readonly key: string;
  readonly body: Buffer;
}

interface Answer {
  readonly cid: string;
  readonly index: number;
}

export type Bursts = ReturnType<typeof createBursts>;

export function createBursts(cluster: Cluster) {
  const acknowledged: (Request & Answer)[] = [];

  /** Returns null if the add failed. */
  async function send(name: string, { key, body }: Request): Promise<Answer | null> {
    const response = await fetch(
      `${cluster.node(name).url}/v1/content?name=f&min=2&max=2&index=false`,
      {
        method: 'POST',
        headers: {
          authorization: `Bearer ${cluster.token(name)}`,
          'content-type': 'application/octet-stream',
          'idempotency-key': key,
        },
        body,
      },
    );
    const { cid, index } = (await response.json()) as Answer;
    return response.status === 201 ? { cid, index } : null;
  }

  async function add(name: string): Promise<void> {
    const request = { key: randomUUID(), body: randomBytes(1000) };
    const answer = await send(name, request).catch(() => null);
    if (answer === null) await wait(100);
    else acknowledged.push({ ...request, ...answer });
  }

  const sharesEntries = (): boolean =>
    acknowledged.length - new Set(acknowledged.map(({ index }) => index)).size > 50;
  return { acknowledged, send, add, sharesEntries };
}

/** `pauseMs` is the time between the adds of one client. */
export function startBurst(bursts: Bursts, names: readonly string[], pauseMs = 0) {
  let isStopped = false;
  async function client(name: string): Promise<void> {
    for (; !isStopped; await wait(pauseMs)) await bursts.add(name);
  }
  const clients = names.flatMap((name) => Array.from({ length: 16 }, () => client(name)));
  return {
    stop: async (): Promise<void> => {
      isStopped = true;
      await Promise.all(clients);
    },
  };
}
