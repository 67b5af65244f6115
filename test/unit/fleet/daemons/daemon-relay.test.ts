/** Who may read and control the daemons of another node, and what the relay reports. */

import { expect, test } from 'vitest';
import type { PeerId } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import type { DaemonRequest } from '#base/wire/fleet/daemon-message.ts';
import type { Change } from '#cluster/access/api.ts';
import type { RelayNode } from '#cluster/node/relay.ts';
import type { RequestHandler } from '#cluster/trust/api.ts';
import type { Daemons } from '#daemons/local-daemons.ts';
import { startDaemonRelay } from '#fleet/daemons/daemon-relay.ts';
import { createFakeDaemons, runningView } from '../../api/http/compat/dashboard/fake-daemons.ts';

const caller = { id: '3f9c0a71be42', name: 'ann', scope: 'admin' } as const;
const stop = {
  type: 'act',
  daemon: 'ipfs',
  action: 'stop',
  force: false,
  timeoutMs: 1000,
  caller,
} as const;
const stopHealing = { type: 'heal', daemon: 'ipfs', on: false, caller } as const;
const status = { type: 'status', daemon: 'ipfs', timeoutMs: null } as const;
const logs = { type: 'logs', daemon: 'ipfs', lines: 10, after: null } as const;

/** A member's name is its peer id, and begins with its role. */
function createFleet() {
  const handlers = new Map<string, RequestHandler>();
  const certificateOf = (name: string) => ({ name, peerId: name, role: name.split('-')[0] });
  function start(name: string) {
    const daemons = createFakeDaemons();
    daemons.one('ipfs').set(runningView('ipfs'));
    const audit: Change[] = [];
    const node = {
      self: name,
      mesh: {
        request: async (to: string, _: string, body: Uint8Array) =>
          handlers.get(to)?.(name as PeerId, body),
      },
      peers: {
        serve: (_: string, __: string, answer: RequestHandler) => handlers.set(name, answer),
      },
      directory: {
        byName: (other: string) => (handlers.has(other) ? certificateOf(other) : null),
        infoOf: (peer: string) => ({ version: peer === 'worker-1' ? null : '0.7.0' }),
        configuration: () => ({ members: [] }),
      },
      trust: { judge: (peer: string) => ({ certificate: certificateOf(peer) }) },
    } as unknown as RelayNode;
    const log = { record: (change: Change) => audit.push(change) };
    const ask = startDaemonRelay(node, daemons as unknown as Daemons, log, {
      restarts: { inTurn: async (_, { whileDown }) => whileDown?.(), isBack: () => true },
      renew: async () => undefined,
    });
    return { ask, audit, kubo: daemons.one('ipfs') };
  }
  const fail = (name: string, error: AgentError) => handlers.set(name, () => Promise.reject(error));
  return { start, fail };
}

test("a master controls another node's daemon, whose audit log names the caller and the master", async () => {
  const { start } = createFleet();
  const master = start('master-1');
  const worker = start('worker-1');
  expect(await master.ask('worker-1', stop)).toMatchObject({ state: 'stopped' });
  await expect(master.ask('worker-1', { ...stop, daemon: 'lotus' })).rejects.toThrow(
    'worker-1: lotus is off',
  );
  expect([worker.kubo.view().state, master.kubo.view().state]).toEqual(['stopped', 'running']);
  expect(worker.audit).toMatchObject([
    { token: caller, via: 'master-1', method: 'POST', path: '/v1/daemons/ipfs/stop', status: 200 },
    { path: '/v1/daemons/lotus/stop', status: 409 },
  ]);
});

test.each<[string, DaemonRequest]>([
  ['worker-2', stop],
  ['worker-2', stopHealing],
  ['witness-1', stop],
  ['leecher-1', stop],
  ['leecher-1', logs],
  ['leecher-1', { type: 'list' }],
  ['master-2', { ...stop, caller: { ...caller, scope: 'write' } }],
])('%s is refused %j, whatever caller it names', async (name, request) => {
  const { start } = createFleet();
  const target = start('master-1');
  await expect(start(name).ask('master-1', request)).rejects.toMatchObject({ code: 'forbidden' });
  expect(target.kubo.view()).toMatchObject({ state: 'running', autoHeal: true });
  expect(target.audit).toEqual([]);
});

test("a worker reads another node's daemons, and controls its own by name", async () => {
  const { start } = createFleet();
  const master = start('master-1');
  const worker = start('worker-1');
  expect(await worker.ask('master-1', status)).toEqual(master.kubo.view());
  expect(await worker.ask('worker-1', stop)).toMatchObject({ state: 'stopped' });
});

test('an unknown, a starting and a silent member each get their own error', async () => {
  const { start, fail } = createFleet();
  const { ask } = start('master-1');
  fail('worker-2', new AgentError('timeout', 'no answer within 5000 ms'));
  fail('worker-3', new AgentError('not-built', 'this node answers no request daemons'));
  await expect(ask('worker-3', stop)).rejects.toMatchObject({ code: 'unavailable' });
  await expect(ask('worker-9', status)).rejects.toThrow('no member is called worker-9');
  await expect(ask('worker-2', status)).rejects.toMatchObject({ code: 'unavailable' });
  await expect(ask('worker-2', stop)).rejects.toMatchObject({ code: 'outcome-unknown' });
});
