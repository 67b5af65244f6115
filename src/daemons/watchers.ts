/** Lets callers wait for a daemon to reach a state. It rechecks after every supervisor step. */
import type { Ms } from '../base/brand.ts';
import type { DaemonView } from './api.ts';

export interface Watchers {
  stepped(): void;
  /** Resolves when `done` returns true or the timeout expires. */
  until(done: (view: DaemonView) => boolean, timeoutMs: Ms): Promise<void>;
}

export function createWatchers(view: () => DaemonView): Watchers {
  const watchers = new Set<() => void>();
  return {
    stepped: () => {
      for (const watcher of watchers) watcher();
    },
    until: async (done, timeoutMs) => {
      if (done(view())) return;
      const { promise, resolve } = Promise.withResolvers<void>();
      const watcher = (): void => {
        if (done(view())) resolve();
      };
      watchers.add(watcher);
      const late = setTimeout(resolve, timeoutMs);
      await promise;
      clearTimeout(late);
      watchers.delete(watcher);
    },
  };
}
