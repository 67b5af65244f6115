/** The jobs of one test under one lock. They end with the test. */
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import type { Cluster } from './cluster.ts';
import { contend, runsIn, type Wrapper } from './locked-jobs.ts';

export function jobsUnder(cluster: Cluster, lockName: string, wrapper: Wrapper = 'timeout 1h') {
  const file = join(cluster.dir, `${lockName}.txt`);
  function start(node: string, ...flags: string[]) {
    const { url, data } = cluster.node(node);
    const words = [lockName, '--url', url, '--data', data, ...flags];
    const contender = contend(cluster.program, words, file, 600, wrapper);
    onTestFinished(() => void contender.child.kill('SIGKILL'));
    return contender;
  }
  const runs = () => runsIn(file);
  onTestFinished(() => {
    // The guard of a job that still runs leads its group, and the job ends with it.
    const last = runs().at(-1);
    try {
      if (last && Date.now() - last.toMs < 2000) process.kill(-last.guard, 'SIGKILL');
    } catch (thrown) {
      // It has ended within those two seconds.
      if ((thrown as NodeJS.ErrnoException).code !== 'ESRCH') throw thrown;
    }
  });
  return { start, runs };
}
