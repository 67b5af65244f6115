/** The commands of kubo's RPC for IPNS. A key is one of our names. */
import { AgentError } from '#base/error.ts';
import { timeoutMsDefault } from '#files/pins/api.ts';
import type { Agent } from '../../agent.ts';
import { callerOf } from '../../server/access.ts';
import { noteSubjects } from '../../server/audit-trail.ts';
import { type OptionRules, unsupported } from '../options.ts';
import { type KuboCall, one, optional, type RpcCommand, some, two } from './command.ts';
import { mfsName } from './mfs.ts';
import { resolveIpns } from './paths.ts';

type Deps = Pick<Agent, 'pinset'>;

/** The key that kubo always has. Here its first use makes it. */
const ownKey = 'self';
const timeoutMs = timeoutMsDefault;
const inBase36: OptionRules = { fixed: { 'ipns-base': ['base36'] } };

function checkKeyName(name: string, action: 'create' | 'overwrite' | 'rename' | 'remove'): void {
  // Each publication under the key `mfs` would replace all of its files.
  if (name === ownKey || name === mfsName)
    throw new AgentError('bad-request', `cannot ${action} key with name '${name}'`);
}

async function generate({ pinset }: Deps, { args: [name = ''], request }: KuboCall) {
  checkKeyName(name, 'create');
  const { id } = await pinset.names.generateKey(callerOf(request), { name, timeoutMs });
  return { Name: name, Id: id };
}

async function rename({ pinset }: Deps, { args, options, request }: KuboCall): Promise<object> {
  const [name = '', to = ''] = args;
  checkKeyName(name, 'rename');
  checkKeyName(to, 'overwrite');
  const how = { to, replaces: options.flag('force') };
  const { id, replaced } = await pinset.names.moveKey(callerOf(request), { name, timeoutMs }, how);
  return { Was: name, Now: to, Id: id, Overwrite: replaced };
}

async function remove({ pinset }: Deps, { args, request }: KuboCall): Promise<object> {
  for (const name of args) checkKeyName(name, 'remove');
  const Keys: object[] = [];
  for (const name of args) {
    const Id = await pinset.names.removeKey(callerOf(request), { name, timeoutMs });
    noteSubjects(request, [Id]);
    Keys.push({ Name: name, Id });
  }
  return { Keys };
}

async function list({ pinset }: Deps) {
  const keys = await pinset.names.keys();
  return { Keys: keys.map(({ name, id }) => ({ Name: name, Id: id })) };
}

async function publish({ pinset }: Deps, { args: [value = ''], options, request }: KuboCall) {
  if (value.startsWith('/ipns/')) throw unsupported('a path under /ipns/');
  const key = options.text('key') ?? ownKey;
  const { id, path } = await pinset.names.publish(callerOf(request), {
    key,
    creates: key === ownKey,
    value,
    timeoutMs,
  });
  noteSubjects(request, [path]);
  return { Name: id, Value: path };
}

async function resolve({ pinset }: Deps, { args: [given = ownKey] }: KuboCall) {
  return { Path: await resolveIpns(pinset, given) };
}

export const nameCommands = (agent: Deps): RpcCommand[] => [
  {
    name: 'key/gen',
    kind: 'write',
    args: one,
    options: [inBase36, { fixed: { type: ['ed25519'] }, short: { t: 'type', s: 'size' } }],
    run: (call) => generate(agent, call),
  },
  {
    name: 'key/rename',
    kind: 'write',
    args: two,
    options: [inBase36, { known: ['force'], short: { f: 'force' } }],
    run: (call) => rename(agent, call),
  },
  {
    name: 'key/rm',
    kind: 'write',
    args: some,
    options: [inBase36, { known: ['l'] }],
    run: (call) => remove(agent, call),
  },
  ...['key/list', 'key/ls'].map(
    (name): RpcCommand => ({
      name,
      kind: 'read',
      options: [inBase36, { known: ['l'] }],
      run: () => list(agent),
    }),
  ),
  {
    name: 'name/publish',
    kind: 'write',
    args: one,
    options: [
      inBase36,
      {
        // The cluster renews the record, with its own lifetime.
        known: ['key', 'resolve', 'lifetime', 'ttl', 'quieter', 'v1compat', 'allow-*'],
        short: { k: 'key', t: 'lifetime', Q: 'quieter' },
      },
    ],
    run: (call) => publish(agent, call),
  },
  {
    name: 'name/resolve',
    kind: 'read',
    args: optional,
    options: [
      {
        known: ['recursive', 'nocache', 'dht-*', 'stream'],
        short: {
          r: 'recursive',
          n: 'nocache',
          dhtrc: 'dht-record-count',
          dhtt: 'dht-timeout',
          s: 'stream',
        },
      },
    ],
    run: (call) => resolve(agent, call),
  },
];
