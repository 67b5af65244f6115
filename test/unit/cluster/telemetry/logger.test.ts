import { spawnSync } from 'node:child_process';
import { closeSync, openSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';
import { needs } from '../../../machine.ts';

const source = (path: string): string =>
  fileURLToPath(new URL(`../../../../src/${path}`, import.meta.url));

/** Runs Node with standard error on a disk that is full; a process that hangs has no status. */
function runOnFullDisk(args: readonly string[]): { status: number | null; out: string } {
  const full = openSync('/dev/full', 'w');
  try {
    const { status, stdout } = spawnSync(process.execPath, args, {
      stdio: ['ignore', 'pipe', full],
      timeout: 30_000,
      killSignal: 'SIGKILL',
    });
    return { status, out: stdout.toString() };
  } finally {
    closeSync(full);
  }
}

test('a log file on a full disk costs lines, and neither the agent nor its end', (context) => {
  needs('/dev/full', context);
  const script = `
    import { createAgentLog } from ${JSON.stringify(source('cluster/telemetry/logger.ts'))};
    const events = { onEvent: () => () => undefined };
    const logger = createAgentLog({ logLevel: 'info', nodeId: 'm1' }, events);
    logger.info('one');
    setTimeout(() => {
      logger.fatal('two');
      console.log('alive');
      process.exit(0);
    }, 50);
  `;
  const answer = runOnFullDisk(['--input-type=module', '--eval', script]);
  expect(answer).toEqual({ status: 0, out: 'alive\n' });
}, 40_000);

test('a notice that cannot be written does not end the program', (context) => {
  needs('/dev/full', context);
  const status = ['status', '--url', 'http://127.0.0.1:1'];
  expect(runOnFullDisk([source('cli/main.ts'), ...status]).status).toBe(8);
}, 40_000);

test('the last lines before a sudden end are written', () => {
  const script = `
    import { createAgentLog } from ${JSON.stringify(source('cluster/telemetry/logger.ts'))};
    const events = { onEvent: () => () => undefined };
    const logger = createAgentLog({ logLevel: 'info', nodeId: 'm1' }, events);
    for (const text of ['one', 'two', 'three']) logger.info(text);
    process.exit(0);
  `;
  const args = ['--input-type=module', '--eval', script];
  const { stderr } = spawnSync(process.execPath, args, { timeout: 30_000 });
  const texts = stderr.toString().match(/(?<="msg":")\w+/g);
  expect(texts?.sort()).toEqual(['one', 'three', 'two']);
}, 40_000);

test('what went wrong is in the log without being asked for, as a warning or an error', () => {
  const script = `
    import { createAgentLog } from ${JSON.stringify(source('cluster/telemetry/logger.ts'))};
    let tell;
    const events = { onEvent: (listener) => { tell = listener; } };
    createAgentLog({ logLevel: 'info', nodeId: 'm1' }, events);
    for (const type of ['corruption', 'member-failed', 'member-alive', 'ballot'])
      tell({ type, data: {} });
    process.exit(0);
  `;
  const args = ['--input-type=module', '--eval', script];
  const { stderr } = spawnSync(process.execPath, args, { timeout: 30_000 });
  const lines = stderr.toString().trim().split('\n');
  const told = lines.map((line) => JSON.parse(line) as { level: number; msg: string });
  const texts = told.map(({ level, msg }) => `${level} ${msg}`).sort();
  expect(texts).toEqual(['30 member-alive', '40 member-failed', '50 corruption']);
}, 40_000);
