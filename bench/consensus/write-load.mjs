// Runs load-client.mjs, which describes `task`, as a process of its own.
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';

const script = join(import.meta.dirname, 'load-client.mjs');

/** The connections stay open between the turns. */
export function startLoad(task) {
  const child = fork(script, [JSON.stringify({ host: '127.0.0.1', ...task })]);
  const ended = new AbortController();
  child.once('exit', (code) => ended.abort(new Error(`the load tool ended with ${code}`)));
  return {
    async takeTurn(seconds, warmupSeconds) {
      child.send({ seconds, warmupSeconds });
      const [result] = await once(child, 'message', { signal: ended.signal });
      return result;
    },
    end: () => child.kill(),
  };
}

/** One turn, after a warm-up of 2 s. */
export async function loadOn(task, seconds) {
  const startedMs = performance.now();
  const load = startLoad(task);
  const result = await load.takeTurn(seconds, 2).finally(load.end);
  return { ...result, elapsedS: (performance.now() - startedMs) / 1000 };
}
