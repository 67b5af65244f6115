/** When the transfers of a backup are retried, and after which pauses. */
import { expect, test } from 'vitest';
import { withRetries } from '#files/backup/retry.ts';

/** In the script, `!` is a transient failure, `x` a permanent one, and any other letter an item. */
async function run(script: string) {
  const steps = [...script];
  const pauses: number[] = [];
  async function* attempt(): AsyncGenerator<string> {
    for (let step = steps.shift(); step !== undefined; step = steps.shift()) {
      if ('!x'.includes(step)) throw new Error(step);
      yield step;
    }
  }
  const items = withRetries(attempt, {
    shouldRetry: (thrown) => String(thrown) === 'Error: !',
    pause: async (ms) => pauses.push(ms),
  });
  return { result: await Array.fromAsync(items).catch(String), pauses };
}

test('progress resets the backoff', async () => {
  expect(await run('!!a!b')).toEqual({ result: ['a', 'b'], pauses: [250, 500, 250] });
});

test('the tenth failure in a row is final', async () => {
  const nine = '!'.repeat(9);
  expect((await run(`${nine}a${nine}b`)).result).toEqual(['a', 'b']);
  expect((await run(`${nine}!a`)).result).toBe('Error: !');
});

test('a permanent failure is not retried', async () => {
  expect(await run('axb')).toEqual({ result: 'Error: x', pauses: [] });
});
