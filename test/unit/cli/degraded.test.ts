/** What a command says on a node that has no quorum. */
import { expect, test } from 'vitest';
import { AgentError } from '#base/error.ts';
import { commandLine } from './command-line.ts';

test('a refused change is followed by the incident', async () => {
  const { run, agent } = await commandLine();
  const text = 'There is no quorum. Start the others.';
  const incidents = [{ code: 'no-quorum', severity: 'critical', nodes: [], since: null, text }];
  const page = { ...(await agent.status()), degradedReason: 'no-quorum', incidents };
  const refuse = () => Promise.reject(new AgentError('no-quorum', 'no leader is known'));
  Object.assign(agent, { status: async () => page });
  Object.assign(agent.operations, { pause: refuse });
  const { code, err } = await run(['pause']);
  expect([code, err]).toEqual([5, `bellwether: no leader is known\n${text}\n`]);
});
