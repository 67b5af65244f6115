/**
 * The commands of kubo's RPC that describe the daemon. A node that has a kubo asks it, and any
 * other describes itself. Only these reads reach the kubo, each with only the options listed here.
 */
import { z } from 'zod';
import type { Ms } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import { withClient } from '#daemons/daemon-client.ts';
import { rpc } from '#daemons/kubo/kubo-rpc.ts';
import type { Agent } from '../../agent.ts';
import { byHandler } from '../../server/name-tokens.ts';
import { whenGone } from '../../server/request-body.ts';
import { versionsOf } from '../command.ts';
import { addressesOf, isUp, peersOf } from '../members.ts';
import { type OptionRules, off, unsupported } from '../options.ts';
import { type KuboCall, optional, type RpcCommand } from './command.ts';

type Deps = Pick<Agent, 'daemons' | 'mesh' | 'pinset' | 'status'>;

/** `repo stat` walks the whole repository. */
const askMsMax: Ms = 600_000;

interface Description {
  readonly name: string;
  /** Its `known` options are passed on. */
  readonly rules: OptionRules;
  /** The answer of a node without a kubo. */
  readonly own: (call: KuboCall) => Promise<object>;
}

async function describe(agent: Deps, { name, rules, own }: Description, call: KuboCall) {
  const kubo = agent.daemons.one('ipfs');
  if (kubo.view().mode === 'off') return own(call);
  const endpoint = kubo.endpoint();
  if (endpoint === null) throw new AgentError('unavailable', "this node's kubo is not running");
  const query = Object.fromEntries((rules.known ?? []).map((key) => [key, call.options.all(key)]));
  const signal = AbortSignal.any([whenGone(call.reply), AbortSignal.timeout(askMsMax)]);
  return withClient(endpoint, (client) =>
    client.json(z.looseObject({}), { ...rpc(name, signal), query }),
  );
}

async function ownId(agent: Deps, version: string): Promise<object> {
  const { self } = await peersOf(agent);
  return {
    ID: self.peerId,
    PublicKey: '',
    Addresses: addressesOf(self),
    // Clients choose their options by the version after the first slash.
    AgentVersion: `kubo/${versionsOf(version).kubo}`,
    Protocols: [],
  };
}

async function ownPeers(agent: Deps): Promise<object> {
  const { members, node } = await agent.status();
  const others = members.filter((member) => member.peerId !== node.peerId && isUp(member));
  const Peers = others.flatMap(({ peerId, addresses: [address] }) =>
    address === undefined ? [] : { Addr: address.replace(/\/p2p\/\w+$/, ''), Peer: peerId },
  );
  return { Peers };
}

async function ownRepo(agent: Deps): Promise<object> {
  const { node } = await agent.status();
  const stores = await agent.pinset.stores.usage();
  const usage = stores.find(({ peerId }) => peerId === node.peerId)?.usage;
  if (!usage) throw new AgentError('unavailable', 'this node has no store that answers');
  const { bytesStored, bytesFree } = usage;
  const sizes = { RepoSize: bytesStored, StorageMax: bytesStored + bytesFree };
  return { ...sizes, NumObjects: 0, RepoPath: '', Version: '' };
}

async function ownBandwidth(agent: Deps, { options }: KuboCall): Promise<object> {
  if ((options.text('peer') ?? options.text('proto')) !== undefined)
    throw unsupported('the traffic of one peer or protocol on a node without a kubo');
  const { bytesReceived = 0, bytesSent = 0 } = agent.mesh() ?? {};
  return { TotalIn: bytesReceived, TotalOut: bytesSent, RateIn: 0, RateOut: 0 };
}

export function daemonCommands(agent: Deps, version: string): RpcCommand[] {
  const described = (description: Description): RpcCommand => ({
    name: description.name,
    kind: 'read',
    options: [description.rules],
    run: (call) => describe(agent, description, call),
  });
  const id: Description = {
    name: 'id',
    rules: { known: ['format'], fixed: { 'peerid-base': ['b58mh'] }, short: { f: 'format' } },
    own: () => ownId(agent, version),
  };
  return [
    {
      // It names the RPC of this port. `ipfs` asks for it first, also while the kubo is down.
      name: 'version',
      kind: 'read',
      forOneName: byHandler,
      options: [{ known: ['number', 'commit', 'repo', 'all'], short: { n: 'number' } }],
      run: () => ({
        Version: versionsOf(version).kubo,
        Commit: '',
        Repo: '',
        System: `${process.arch}/${process.platform}`,
        Golang: '',
      }),
    },
    {
      ...described(id),
      args: optional,
      run: async (call) => {
        const answer: { ID?: unknown } = await describe(agent, id, call);
        if (call.args.every((peer) => peer === answer.ID)) return answer;
        throw unsupported('the id of another peer');
      },
    },
    described({
      name: 'swarm/peers',
      rules: {
        known: ['verbose', 'streams', 'latency', 'direction', 'identify'],
        short: { v: 'verbose' },
      },
      own: () => ownPeers(agent),
    }),
    described({
      name: 'repo/stat',
      rules: { known: ['size-only', 'human'], short: { s: 'size-only', H: 'human' } },
      own: () => ownRepo(agent),
    }),
    described({
      name: 'stats/bw',
      rules: {
        known: ['peer', 'proto', 'interval'],
        fixed: { poll: off },
        short: { p: 'peer', t: 'proto', i: 'interval' },
      },
      own: (call) => ownBandwidth(agent, call),
    }),
  ];
}
