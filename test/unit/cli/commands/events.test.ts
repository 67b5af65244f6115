/** Which events the command `events` finds and follows. */
import { setImmediate as turn } from 'node:timers/promises';
import { Command } from 'commander';
import { expect, test, vi } from 'vitest';
import { AgentError } from '#base/error.ts';
import type { Context } from '#cli/command.ts';
import { addEventsCommand } from '#cli/commands/events.ts';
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

// The command's pauses pass faster.
vi.mock('node:timers/promises', async (original) => {
  const timers = await original<typeof import('node:timers/promises')>();
  return { ...timers, setTimeout: (ms: number) => timers.setTimeout(ms / 50) };
});

test('--all -f -n 0 prints all events of a new member, and ends with the real error alone', async () => {
  const asked = new Set<string>();
  const closed = Promise.withResolvers<never>();
  const event = { seq: 1, at: new Date(0).toISOString(), type: 'started', data: {} };
  const lists = [['m1']];
  const client = {
    listMembers: async () => ({
      members: (lists.shift() ?? ['m1', 'w1']).map((name) => ({ name })),
    }),
    listEvents: async ({ node, after }: { node: string; after?: number }) => {
      if (node === 'm1' && after !== undefined) return closed.promise;
      if (node === 'w1' && asked.has(node)) throw new AgentError('forbidden', 'the real error');
      asked.add(node);
      return { events: after === 0 ? [event] : [], names: {}, next: 1 };
    },
  };
  const [print, err] = [vi.fn(), vi.fn()];
  const context = { client, print, io: { err }, options: { all: true, follow: true, last: 0 } };
  const program = new Command();
  addEventsCommand(program, (run) => () => run(context as unknown as Context));
  await expect(program.parseAsync(['events'], { from: 'user' })).rejects.toThrow('the real error');
  closed.reject(new AgentError('stopped', 'the call was aborted'));
  await turn();
  expect(print.mock.calls.map(([line]) => line)).toEqual([{ node: 'w1', ...event }]);
  expect(err).not.toHaveBeenCalled();
});
