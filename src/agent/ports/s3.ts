/** Keeps the S3 port open for as long as the agent is a master or a worker. */

import type { S3Server } from '#api/s3/server.ts';
import { errorText } from '#base/error.ts';
import { createMutex } from '#base/system/mutex.ts';
import { networkInterfaces } from '#base/system/network-interfaces.ts';
import { createReconcileLoop } from '#base/system/reconcile-loop.ts';
import type { RunningAgent } from '../api.ts';
import type { Context } from '../context.ts';
import { certifiedUrlOf, statusUrlOf } from './status-url.ts';

const seedRetryMs = 1000;

interface Reporting {
  readonly print: (line: string) => void;
  readonly onBug: (error: unknown, request: string) => void;
}

/** Throws `port-in-use`. Returns null if the port is off, and its code is then not loaded. */
export async function serveS3(
  agent: RunningAgent,
  { config, state }: Pick<Context, 'config' | 'state'>,
  { print, onBug }: Reporting,
): Promise<Pick<S3Server, 'close'> | null> {
  const { httpHost: host, httpHosts: names } = config;
  const { port } = config.s3;
  if (port === null) return null;
  const exclusive = createMutex();
  let isWanted = true;
  let open: S3Server | null = null;
  // The node gets the seed before the first request, when the masters may be gone.
  const seeding = createReconcileLoop({
    name: 'fetch-s3-seed',
    periodMs: seedRetryMs,
    run: async () => void (open && (await agent.access.s3Seed.current())),
    onFailure: () => undefined,
  });

  async function follow(): Promise<void> {
    if (!isWanted || (agent.role !== 'master' && agent.role !== 'worker')) {
      await open?.close();
      open = null;
      state.s3Url = null;
      return;
    }
    if (open !== null || port === null) return;
    const { openS3Port } = await import('#api/s3/server.ts');
    open = await openS3Port(agent, { host, port, names, gateway: config.gateway, onBug });
    const leaf = agent.access.certificate?.current().leaf;
    const url = statusUrlOf(host, open.port, networkInterfaces(), leaf ? 'https' : 'http');
    state.s3Url = leaf ? certifiedUrlOf(url, leaf, names) : url;
    print(`S3 answers on ${state.s3Url}`);
  }

  agent.onEvent(({ type }) => {
    if (type !== 'role-changed' && type !== 'started') return;
    exclusive(follow).catch((thrown) => print(`the S3 port stays closed: ${errorText(thrown)}`));
  });
  await exclusive(follow);
  if (state.s3Url === null) print(`the S3 port stays closed: a ${agent.role} takes no writes`);
  seeding.start();
  return {
    close: async () => {
      isWanted = false;
      await Promise.all([seeding.stop(), exclusive(follow)]);
    },
  };
}
