// Runs load-client.mjs, which describes `task`, as a process of its own.
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';

const script = join(import.meta.dirname, 'load-client.mjs');

export async function loadOn(task, seconds) {
  const whole = { host: '127.0.0.1', seconds, warmupSeconds: 2, ...task };
  const startedMs = performance.now();
  const { stdout } = await promisify(execFile)(process.execPath, [script, JSON.stringify(whole)]);
  return { ...JSON.parse(stdout), elapsedS: (performance.now() - startedMs) / 1000 };
}
