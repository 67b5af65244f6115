/**
 * Brings a copy's blocks to the disk in a kubo that does not sync them itself. By default kubo's
 * flatfs syncs nothing, and no call of the API makes it. So the agent has the kernel do it, which
 * is possible only on kubo's own machine. The other datastores are synced when kubo stores a pin.
 */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { AgentError } from '#base/error.ts';
import { bareHostOf, isLoopback } from '#base/system/loopback.ts';
import { createMutex } from '#base/system/mutex.ts';
import { networkInterfaces } from '#base/system/network-interfaces.ts';
import { isObject, type Json, valueAt } from '#daemons/kubo/json-paths.ts';
import { httpBaseOf } from '#daemons/listen-address.ts';
import type { KuboApi } from './kubo-api.ts';

function hasUnsyncedFlatfs(spec: Json): boolean {
  if (Array.isArray(spec)) return spec.some(hasUnsyncedFlatfs);
  if (!isObject(spec)) return false;
  return spec.type === 'flatfs' ? spec.sync !== true : Object.values(spec).some(hasUnsyncedFlatfs);
}

function isOnThisMachine(url: string): boolean {
  const host = bareHostOf(new URL(httpBaseOf(url)));
  const own = Object.values(networkInterfaces()).flat();
  return isLoopback(host) || own.some((one) => one?.address === host);
}

/** Syncs the file system of this folder, or all of them. */
async function syncDisk(folder: string | null): Promise<void> {
  const isOne = folder !== null && process.platform === 'linux';
  await promisify(execFile)('sync', isOne ? ['-f', folder] : []);
}

export interface KuboSync {
  /** Throws `unavailable` with the remedy if no copy in this kubo could be synced. */
  assertPossible(): Promise<void>;
  /** Resolves once all that kubo has written so far is on its disk. */
  sync(): Promise<void>;
}

export function createKuboSync(
  kubo: Pick<KuboApi, 'link' | 'restarted' | 'assertUp' | 'config' | 'files'>,
  syncOf: typeof syncDisk = syncDisk,
): KuboSync {
  const oneAtATime = createMutex();
  /** The sync that has not begun. All callers until then share it. */
  let next: Promise<void> | null = null;

  async function isNeeded(): Promise<boolean> {
    const link = kubo.link();
    // The agent's own repositories have the setting.
    if (link.state === 'up' && link.ownsRepo) return false;
    if (link.state !== 'up') {
      await kubo.restarted();
      kubo.assertUp();
      return isNeeded();
    }
    const spec = valueAt((await kubo.config()) ?? {}, 'Datastore.Spec');
    if (spec !== undefined && !hasUnsyncedFlatfs(spec)) return false;
    if (isOnThisMachine(link.endpoint.url)) return true;
    const remedy =
      spec === undefined
        ? 'allow the agent the call config/show, which tells whether it does'
        : 'set "sync": true for flatfs in its Datastore.Spec, and restart it';
    throw new AgentError(
      'unavailable',
      `a kubo on another machine gets no new copy unless it syncs its blocks; ${remedy}`,
    );
  }

  return {
    assertPossible: async () => void (await isNeeded()),
    sync: async () => {
      if (!(await isNeeded())) return;
      const files = await kubo.files();
      next ??= Promise.resolve().then(() =>
        oneAtATime(() => {
          next = null;
          return syncOf(files?.folder ?? null);
        }),
      );
      await next;
    },
  };
}
