/**
 * A setup file of vitest. Worker threads and child services run from the bundle while it is up to
 * date, and otherwise from their sources. Loading those takes half a second at each start, which
 * is most of the time of the tests that open a store.
 */
import processes from 'node:child_process';
import { readFileSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import threads, { type WorkerOptions } from 'node:worker_threads';

const dist = new URL('../dist/', import.meta.url);

function bundled<File extends string | URL>(file: File): File | URL {
  const name = /\/src\/.*\/(\w+-(?:worker|process))\.ts$/.exec(String(file))?.[1];
  if (name === undefined) return file;
  const [latest]: string[][] = JSON.parse(readFileSync(new URL('builds.json', dist), 'utf8'));
  const found = latest?.find((built) => new RegExp(`^${name}-\\w+\\.mjs$`).test(built));
  return found === undefined ? file : new URL(found, dist);
}

const { Worker } = threads;
const { fork } = processes;

// Files that share a worker of vitest each run this file.
if (Worker.name === 'Worker') {
  threads.Worker = class BundledWorker extends Worker {
    constructor(file: string | URL, options?: WorkerOptions) {
      super(bundled(file), options);
    }
  };
  processes.fork = (file, ...rest: unknown[]) =>
    Reflect.apply(fork, null, [bundled(file), ...rest]);
  syncBuiltinESMExports();
}
