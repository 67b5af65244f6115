/**
 * Members whose machines get each other's addresses while all are down, as containers do when their
 * machine starts again. Nobody is configured with peers. The agents run in this process.
 */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test, vi } from 'vitest';
import { createAgent } from '#agent/agent.ts';
import type { RunningAgent } from '#agent/api.ts';
import { loadConfig } from '#cluster/config/config.ts';
import { bootstrapMembers } from '#cluster/trust/bootstrap.ts';
import { freePorts } from './ports.ts';

const patience = { timeout: 60_000, interval: 100 };

test.each([2, 3])(
  '%d members that come back at each other’s addresses find a leader',
  async (n) => {
    const dir = mkdtempSync(join(tmpdir(), 'bellwether-moved-'));
    const ports = await freePorts(n);
    const nodes = ports.map((port, i) => ({
      name: `master-${i + 1}`,
      role: 'master' as const,
      data: join(dir, `${i}`),
      mesh: `/ip4/127.0.0.1/tcp/${port}`,
    }));
    await bootstrapMembers(nodes, Date.now());
    let agents: RunningAgent[] = [];
    const start = async (shift: number): Promise<void> => {
      agents = nodes.map(({ name, role, data }, i) => {
        const place = { meshHost: '127.0.0.1', meshPort: ports[(i + shift) % n] };
        const flags = { role, nodeId: name, data, ...place, logLevel: 'silent' };
        return createAgent(loadConfig({ file: null, env: {}, flags }));
      });
      await Promise.all(agents.map((agent) => agent.start()));
      await vi.waitFor(() => {
        for (const agent of agents) expect(agent.readiness().ready).toBe(true);
      }, patience);
    };
    const stop = () => Promise.all(agents.map((agent) => agent.stop('test')));
    try {
      await start(0);
      await vi.waitFor(() => {
        for (const { data } of nodes) {
          const book = JSON.parse(readFileSync(join(data, 'addresses.json'), 'utf8'));
          expect(Object.keys(book)).toHaveLength(n);
        }
      }, patience);
      await stop();
      await start(1);
    } finally {
      await stop();
      rmSync(dir, { recursive: true, force: true });
    }
  },
);
