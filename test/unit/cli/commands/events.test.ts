/** `events --type` looks through the whole history, and not only its last page. */
import { expect, test } from 'vitest';
import { commandLine } from '../command-line.ts';

test('the last events of a type are found behind thousands of others', async () => {
  const { run, agent } = await commandLine();
  const history = Array.from({ length: 3500 }, (_, at) => {
    const type = [5, 999, 1500].includes(at) ? 'cluster-pin-restored' : 'cluster-pin';
    return { seq: at + 1, at: new Date(at).toISOString(), type, data: {} };
  });
  Object.assign(agent, {
    events: () => history,
    nextEvent: () => history.length + 1,
    eventsSince: async (after: number, limit: number) => history.slice(after, after + limit),
  });
  const { out } = await run(['events', '--type', 'cluster-pin-restored', '-n', '2', '--json']);
  const lines = out.trim().split('\n');
  expect(lines.map((line) => JSON.parse(line).seq)).toEqual([1000, 1501]);
});
