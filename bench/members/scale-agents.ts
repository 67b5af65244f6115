/**
 * Several agents in one process, for `npm run bench -- scale`: started one after the other from
 * folders that are there already, told and asked over the process's channel. Runs bundled, with
 * counters of what gossip sends planted into the bundle.
 */
import { appendFileSync } from 'node:fs';
import { createAgent } from '#agent/agent.ts';
import type { Agent } from '#api/http/agent.ts';
import { machineMonoMs } from '#base/system/system-clock.ts';
import { loadConfig } from '#cluster/config/config.ts';

export interface Planned {
  readonly name: string;
  readonly role: string;
  readonly data: string;
  readonly port: number;
  /** host:port of the first node; null: this is it. */
  readonly seed: string | null;
}

export type Asked =
  | { readonly type: 'start'; readonly agents: readonly Planned[] }
  /** It takes the lead over, if the leader gives it. */
  | { readonly type: 'lead'; readonly name: string }
  /** `about` names a member whose state is wanted. A brief look tells only of the leader. */
  | { readonly type: 'look'; readonly about: string | null; readonly isBrief: boolean };

type Look = Extract<Asked, { type: 'look' }>;

export interface Sample {
  readonly name: string;
  readonly leader: string | null;
  readonly acting: boolean;
  /** When its leader or its acting last changed, by the machine's monotonic clock. */
  readonly changedMs: number;
  readonly members: number;
  /** Its links in the mesh. */
  readonly links: number;
  /** How often it has called a member failed. */
  readonly failures: number;
  /** How this agent sees the member it was asked about, if any. */
  readonly state: string | null;
}

export type AgentMessage =
  | { readonly type: 'started'; readonly name: string }
  | {
      readonly type: 'look';
      readonly looks: readonly Sample[];
      readonly gossipBytes: number;
      readonly cpuMs: number;
      readonly rssBytes: number;
      readonly lagMs: number;
    };

const counters = globalThis as unknown as { gossipBytes?: number };
const agents = new Map<string, Agent>();
const changedMs = new Map<string, number>();
const failures = new Map<string, number>();
/** By `AGENT MEMBER`. Asking the agent would build its whole status. */
const states = new Map<string, string>();
let lagMs = 0;

const say = (said: AgentMessage): void => void process.send?.(said);

/** All processes append to one file, with times from one clock. */
function trace(node: string, type: string, data: unknown): void {
  const file = process.env.SCALE_TRACE;
  if (file === undefined) return;
  const atMs = Math.round(machineMonoMs());
  appendFileSync(file, `${JSON.stringify({ atMs, node, type, data })}\n`);
}

async function start({ name, role, data, port, seed }: Planned): Promise<void> {
  const flags = {
    role,
    nodeId: name,
    data,
    meshHost: '127.0.0.1',
    meshPort: port,
    logLevel: process.env.SCALE_LOG ?? 'silent',
    ...(seed === null ? { startCluster: true } : { peers: [seed] }),
  };
  const env = { BELLWETHER_INDEX_ENABLED: 'false' };
  const agent = createAgent(loadConfig({ file: null, env, flags }), {
    onFatal: (error) => {
      process.stderr.write(`${name}: ${error.stack}\n`);
      process.exit(1);
    },
  });
  agents.set(name, agent);
  states.set(`${name} ${name}`, 'alive');
  agent.onEvent(({ type, data }) => {
    const [, state] = /^member-(alive|suspect|failed|left)$/.exec(type) ?? [];
    if (state !== undefined) states.set(`${name} ${(data as { name: string }).name}`, state);
    if (type === 'state-changed' || type === 'acting-changed') changedMs.set(name, machineMonoMs());
    if (state !== undefined || type === 'acting-changed') trace(name, type, data);
    if (type === 'member-failed') failures.set(name, (failures.get(name) ?? 0) + 1);
  });
  trace(name, 'starting', {});
  await agent.start();
  say({ type: 'started', name });
}

function look(name: string, agent: Agent, { about, isBrief }: Look): Sample {
  const { leader, acting } = agent.leader();
  // One that is still on its way in knows no members.
  const mesh = isBrief ? null : agent.mesh();
  return {
    name,
    leader: leader?.name ?? null,
    acting,
    changedMs: changedMs.get(name) ?? 0,
    members: mesh === null ? 0 : mesh.members + 1,
    links: mesh?.links ?? 0,
    failures: failures.get(name) ?? 0,
    state: states.get(`${name} ${about}`) ?? null,
  };
}

async function onAsked(asked: Asked): Promise<void> {
  if (asked.type === 'start') {
    for (const plan of asked.agents) await start(plan);
    return;
  }
  if (asked.type === 'lead') {
    const { operations } = agents.get(asked.name) ?? {};
    // Refused while nobody leads: it is asked again until it leads.
    await operations?.switchover({ to: asked.name, dryRun: false }).catch(() => undefined);
    return;
  }
  const looks = [...agents].map(([name, agent]) => look(name, agent, asked));
  const { user, system } = process.cpuUsage();
  const gossipBytes = counters.gossipBytes ?? 0;
  const cpuMs = (user + system) / 1000;
  say({ type: 'look', looks, gossipBytes, cpuMs, rssBytes: process.memoryUsage.rss(), lagMs });
  lagMs = 0;
}

process.on('message', (asked: Asked) => {
  onAsked(asked).catch((error: Error) => {
    process.stderr.write(`${error.stack}\n`);
    process.exit(1);
  });
});
// Nobody asks any more: the comparison is over or was ended.
process.on('disconnect', () => process.exit(0));
let dueMs = performance.now() + 50;
setInterval(() => {
  lagMs = Math.max(lagMs, performance.now() - dueMs);
  dueMs = performance.now() + 50;
}, 50);
