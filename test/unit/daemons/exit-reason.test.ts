/** A daemon's output as it is shown: in its log, and as the reason of its exit. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { exitReason } from '#daemons/exit-reason.ts';
import { createLotus } from '#daemons/lotus/lotus.ts';
import { createOutputLog, type OutputLog } from '#daemons/output-log.ts';

function outputOf(text: string): OutputLog {
  const dir = mkdtempSync(join(tmpdir(), 'bellwether-output-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  writeFileSync(join(dir, 'output.log'), text);
  return createOutputLog(dir);
}

test.each([
  [`ERROR: initializing node: ${'in a function: '.repeat(200)}the cause\n`, /node: .* the cause$/],
  ['SIGABRT: abort\nPC=0x4 m=0\nrax    0x0\ngs     0x0\n', /output: SIGABRT: abort$/],
  ['runtime/cgo: pthread_create failed\nSIGABRT: abort\ngs     0x0\n', /pthread_create failed$/],
])('the reason of an exit holds its cause (%#)', async (text, reason) => {
  const course = { adapter: createLotus(), output: outputOf(text), outputFrom: '0:0' };
  const { detail } = await exitReason({ ...course, oomBefore: null }, { code: 1, signal: null });
  expect(detail).toMatch(reason);
  expect(detail.length).toBeLessThanOrEqual(400);
});

test('a progress bar shows its last state, and a reader gets past a long one', async () => {
  const output = outputOf(`importing\n${'\r 1 GiB / 80 GiB'.repeat(80_000)}\r 80 GiB\ndone\n`);
  expect((await output.tail(2)).lines).toEqual([' 80 GiB', 'done']);
  const lines: string[] = [];
  let cursor = '0:0';
  for (let reads = 0; reads < 4; reads++) {
    const part = await output.after(cursor, 10);
    lines.push(...part.lines);
    cursor = part.cursor;
  }
  expect(lines).toEqual(['importing', ' 80 GiB', 'done']);
});

test("a daemon's output shows neither the login nor the query of a URL", async () => {
  const output = outputOf('Get "http://bob:word@host/a.car?key=word": refused\n');
  expect((await output.tail(1)).lines).toEqual(['Get "http://***@host/a.car?*** refused']);
});
