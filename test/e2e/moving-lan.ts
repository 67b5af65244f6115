/**
 * Two machines on one cable: this process's network and one more. Three agents run on them, two on
 * the first. Twice the cable gets other addresses, and nothing that the agents know leads from one
 * machine to the other any more. Ends with 0 if they find each other each time; must run in a
 * network of its own. Takes a folder.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { bootstrapMembers } from '#cluster/trust/bootstrap.ts';
import { line } from '../chaos/shell.ts';
import { getJson, until } from './ask.ts';
import { nodeBinary, programIn } from './program.ts';

const [dir = ''] = process.argv.slice(2);
const deadlineMs = 90_000;
const program = programIn(dir);
const agents = [
  { name: 'master-1', role: 'master', machine: 1, httpPort: 9099, meshPort: 4101 },
  { name: 'worker-1', role: 'worker', machine: 1, httpPort: 9098, meshPort: 4102 },
  { name: 'master-2', role: 'master', machine: 2, httpPort: 9099, meshPort: 4101 },
] as const;
type Agent = (typeof agents)[number];

interface Page {
  readonly election: {
    readonly acting: boolean;
    readonly leader: { readonly name: string } | null;
  };
  readonly members: readonly { readonly name: string; readonly addresses: readonly string[] }[];
}

const children: ChildProcess[] = [];
let network = 0;

/** Lives as long as its network is needed. */
const second = spawn('unshare', ['--net', 'sh', '-c', 'echo ready; exec sleep infinity'], {
  stdio: ['ignore', 'pipe', 'inherit'],
});
await once(second.stdout, 'data');

/** The words that run a command on a machine. */
const on = (machine: number): string[] =>
  machine === 1 ? ['env'] : ['nsenter', `--net=/proc/${second.pid}/ns/net`, '--'];
const run = (machine: number, command: string): Promise<string> =>
  line([...on(machine), command].join(' '));

const addressOf = (machine: number, at = network): string => `10.79.${at}.${machine}`;
const dataOf = ({ name }: Agent): string => join(dir, name);
const logOf = ({ name }: Agent): string => join(dir, `${name}.log`);

/** Takes the cable's addresses away; then nobody has any beyond its own machine. */
async function leaveNetwork(): Promise<void> {
  for (const machine of [1, 2]) await run(machine, 'ip addr flush dev lan');
}

async function enterNextNetwork(): Promise<void> {
  network += 1;
  for (const machine of [1, 2]) await run(machine, `ip addr add ${addressOf(machine)}/24 dev lan`);
}

function start(agent: Agent): void {
  const { name, role, machine, httpPort, meshPort } = agent;
  const [file = '', ...args] = [...on(machine), nodeBinary(), program, 'agent', '--mdns'];
  const own = ['--role', role, '--node-id', name, '--data', dataOf(agent)];
  const ports = ['--http-port', String(httpPort), '--mesh-port', String(meshPort)];
  const child = spawn(file, [...args, ...own, ...ports, '--http-host', '0.0.0.0']);
  for (const output of [child.stdout, child.stderr])
    output.on('data', (data) => appendFileSync(logOf(agent), data));
  children.push(child);
}

async function stopAll(): Promise<void> {
  const ended = children.map((child) => once(child, 'exit'));
  for (const child of children.splice(0)) child.kill('SIGKILL');
  await Promise.all(ended);
}

function pageOf(agent: Agent): Promise<Page | null> {
  const host = agent.machine === 1 ? '127.0.0.1' : addressOf(agent.machine);
  const token = readFileSync(join(dataOf(agent), 'http.token'), 'utf8').trim();
  return getJson<Page>(`http://${host}:${agent.httpPort}/status`, { token, timeoutMs: 2000 });
}

/**
 * All follow one leader and have heard from those on the other machine where they are now: over a
 * link, since what it says replaces the addresses of before.
 */
async function haveMet(): Promise<true | null> {
  const pages = await Promise.all(agents.map(pageOf));
  const leaders = new Set(pages.map((page) => page?.election.leader?.name));
  const heard = agents.every(({ machine }, i) =>
    agents
      .filter((other) => other.machine !== machine)
      .every((other) => {
        const row = pages[i]?.members.find(({ name }) => name === other.name);
        const all = row?.addresses.join() ?? '';
        const before = `/${addressOf(other.machine, network - 1)}/`;
        return all.includes(`/${addressOf(other.machine)}/`) && !all.includes(before);
      }),
  );
  return leaders.size === 1 && !leaders.has(undefined) && heard ? true : null;
}

const seen = async (): Promise<unknown> =>
  Promise.all(
    agents.map(async (agent) => ({
      name: agent.name,
      page: await pageOf(agent),
      log: readFileSync(logOf(agent), 'utf8').slice(-1000),
    })),
  );
const meet = (when: string): Promise<true> =>
  until(`all have met ${when}`, haveMet, { deadlineMs, everyMs: 250, seen });

await line(`ip link add lan type veth peer name lan netns ${second.pid}`);
for (const machine of [1, 2])
  for (const card of ['lo', 'lan']) await run(machine, `ip link set ${card} up`);
await enterNextNetwork();
await bootstrapMembers(
  agents.map((agent) => ({
    name: agent.name,
    role: agent.role,
    data: dataOf(agent),
    mesh: `/ip4/${addressOf(agent.machine)}/tcp/${agent.meshPort}`,
  })),
  Date.now(),
);
agents.forEach(start);
await meet('where their folders say');

await stopAll();
await leaveNetwork();
agents.forEach(start);
const isUp = (agent: Agent): boolean =>
  readFileSync(logOf(agent), 'utf8').split(' answers on ').length > 2;
await until('they run without a network', () => (agents.every(isUp) ? true : null), { deadlineMs });
await enterNextNetwork();
await meet('after a start without a network');

await leaveNetwork();
await enterNextNetwork();
await meet('in another network while they ran');

for (const agent of agents)
  if (readFileSync(logOf(agent), 'utf8').includes('mDNS does not work'))
    throw new Error(`${agent.name}: ${readFileSync(logOf(agent), 'utf8')}`);
await stopAll();
second.kill();
