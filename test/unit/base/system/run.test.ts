/** Short commands: their output, and each way in which they fail. */
import { expect, test } from 'vitest';
import { runExecutable, tryRun } from '#base/system/run.ts';

test('arguments stay text, and the environment is extended', async () => {
  const script = 'echo "$1 $EXTRA $PATH"';
  const out = await runExecutable('sh', ['-c', script, 'sh', '$(id); *'], { env: { EXTRA: 'x' } });
  expect(out).toBe(`$(id); * x ${process.env.PATH}\n`);
});

test('a failure names the command and its last error line', async () => {
  const args = ['-c', 'echo first >&2; echo last >&2; exit 3'];
  expect(await tryRun('sh', args)).toMatchObject({ status: 3, stderr: 'first\nlast\n' });
  await expect(runExecutable('sh', args)).rejects.toThrow('sh -c: last');
});

test('a missing program is reported with its code', async () => {
  expect(await tryRun('/absent/program', [])).toMatchObject({ status: null, code: 'ENOENT' });
});

test('the timeout holds although a child of the command keeps the pipes open', async () => {
  // The loop ends when its output pipe is closed.
  const args = ['-c', '(while echo; do sleep 0.05; done) & wait'];
  await expect(runExecutable('sh', args, { timeoutMs: 200 })).rejects.toThrow(
    'not done within 200 ms',
  );
});
