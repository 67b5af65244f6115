/**
 * Finds a cluster, joins it and identifies peers. Any holder of the network key can ask a node who
 * it is (`hello`). A node that presents a certificate of the cluster is admitted (`admit`): the
 * leader turns the certificate into a member record, and other nodes forward the request by one
 * hop. A name that belongs to another key is refused.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import { LRUCache } from 'lru-cache';
import type { ClusterId, EpochId, Ms, PeerId } from '#base/brand.ts';
import type { Clock } from '#base/clock.ts';
import { AgentError, asAgentError } from '#base/error.ts';
import { pause } from '#base/system/deadline.ts';
import { version } from '#base/system/version.ts';
import { listenAddresses, tcpAddress } from '#base/tcp-address.ts';
import { isOlder } from '#base/version-order.ts';
import { membersMax, stateVersionOf } from '#base/wire/cluster/configuration.ts';
import { crowdFactor, pushedMembersMax } from '#base/wire/cluster/gossip-pace.ts';
import type { Certificate } from '#base/wire/cluster/member.ts';
import {
  admitSchema,
  agreedVersion,
  decodeNodeMessage,
  encodeNodeMessage,
  type Hello,
  helloSchema,
  nodeProtocol,
} from '#base/wire/cluster/node-message.ts';
import { releaseNeededBy } from '#base/wire/releases.ts';
import type { Config } from '../config/config.ts';
import type { ConfigurationChange } from '../consensus/api.ts';
import type { Mesh } from '../mesh/api.ts';
import type { Directory } from '../replica/peer-directory.ts';
import { checkRelease } from '../trust/rules/release-policy.ts';
import type { Verifier } from '../trust/verifier.ts';
import { admitTimeoutMs, askAdmission, retryAfterMs } from './admission.ts';
import { createJoinBlocker, hopeless } from './join-blocker.ts';
import { type LookUp, lookUpAll, targetsOf } from './peer-names.ts';
import type { ProposalLimiter } from './proposal-limiter.ts';

const helloTimeoutMs = 3000;
/** The search for a cluster ends after this many refusals by the configured peers. */
const refusalsMax = 5;
/** The most peer failures that one message lists. */
const whysMax = 8;
/** Grows with a large cluster, to at most 1.75 s. */
const gatherStepMs: Ms = 250;

export interface Identified {
  readonly clusterId: ClusterId | null;
  readonly epoch: EpochId | null;
  readonly epochNumber: number;
  readonly parentEpoch: EpochId | null;
}

/** The cluster that a newcomer found. */
export type FoundCluster = Identified & {
  readonly clusterId: ClusterId;
  readonly epoch: EpochId;
};

export interface MembershipDeps {
  /** @default the system's resolver */
  readonly lookUp?: LookUp;
  readonly config: Config;
  readonly mesh: Mesh;
  readonly directory: Directory;
  readonly clock: Clock;
  readonly trust: Verifier;
  readonly cluster: () => Identified;
  readonly statusUrl: () => string | null;
  /** The version to which this node returns if the trial of its update fails. */
  readonly fallback: () => string | null;
  readonly leader: () => PeerId | null;
  readonly leads: () => boolean;
  /** A peer of this cluster is in another epoch. */
  readonly strayed: (hello: Hello, certificate: Certificate) => void;
  /** This peer is in this node's epoch, wherever it was before. */
  readonly returned: (peer: PeerId) => void;
  /** Number and parent of this node's own epoch, from a member that knows them. */
  readonly learnEpoch: (hello: Hello) => void;
  readonly reconfigure: (change: ConfigurationChange, timeoutMs: Ms) => Promise<void>;
  readonly pace: ProposalLimiter;
  readonly onFailure: (text: string, error: unknown) => void;
}

export interface Membership {
  /** Asks a peer who it is; both sides know each other afterwards. */
  greet(peer: PeerId): Promise<Hello>;
  /** Answers `hello` and `admit`. */
  onHello(from: PeerId, body: Uint8Array): Promise<Uint8Array>;
  onAdmit(from: PeerId, body: Uint8Array): Promise<Uint8Array>;
  /** Dials the configured addresses until a member of a cluster answers. */
  findCluster(peers: readonly string[], signal: AbortSignal): Promise<FoundCluster>;
  /** Retries until the leader has created the member record, and returns it. */
  join(signal: AbortSignal): Promise<Certificate>;
  /** The latest failure of a running `findCluster` or `join`. */
  joinBlocker(): string | null;
}

/** `host:port` as a multiaddr; a multiaddr stays as it is. */
export function multiaddrOf(peer: string): string {
  if (peer.startsWith('/')) return peer;
  const at = peer.lastIndexOf(':');
  const port = peer.slice(at + 1);
  if (at <= 0 || !/^\d+$/.test(port))
    throw new AgentError('bad-request', `peers: ${peer} is neither a multiaddr nor host:port`);
  return tcpAddress(peer.slice(0, at), port);
}

/** This node's listen addresses; none if it only dials out. */
export const listenOf = ({ dialOutOnly, meshHost }: Config, port: number): string[] =>
  dialOutOnly ? [] : listenAddresses(meshHost, port);

const encodesSame = (a: Certificate, b: Certificate): boolean =>
  (Object.keys(b) as (keyof Certificate)[]).every((key) => a[key] === b[key]);

export function createMembership(deps: MembershipDeps): Membership {
  const { config, mesh, directory, clock, trust } = deps;
  const joinBlocker = createJoinBlocker(deps);
  /** The decisions that wait or run, by the certificate's text. */
  const deciding = new Map<string, { member: Certificate; decided: Promise<Certificate> }>();
  /** Peers that had found no cluster when they last greeted. */
  const searching = new LRUCache<PeerId, true>({ max: membersMax });
  let gathering: Promise<void> | null = null;

  function chainPart(): Pick<Hello, 'chain'> {
    const chain = trust.authorities.chain();
    return chain.length === 0 ? {} : { chain: [...chain] };
  }

  function fallbackPart(): Pick<Hello, 'fallback'> {
    const fallback = deps.fallback();
    return fallback === null ? {} : { fallback };
  }

  /** In a large cluster, only a peer that asks without knowing a leader gets all addresses. */
  function hintsFor(asker: Hello | null): Hello['members'] {
    const peers = directory.meshPeers();
    if (peers.length > pushedMembersMax && asker?.leader !== null) return [];
    // Newcomers that heard of each other would link up, and ask each other for admission.
    return peers
      .filter(({ peerId }) => directory.isMember(peerId) || !searching.has(peerId))
      .slice(0, 256)
      .map(({ peerId, addresses }) => ({ peerId, addresses: [...addresses] }));
  }

  const ownHello = (asker: Hello | null): Hello => ({
    ...chainPart(),
    ...fallbackPart(),
    protocol: nodeProtocol,
    certificate: trust.own().text,
    ...deps.cluster(),
    version,
    statusUrl: deps.statusUrl(),
    addresses: mesh.addresses().slice(0, 16),
    leader: deps.leader(),
    members: hintsFor(asker),
  });

  /**
   * Refuses an incompatible peer and records any other. A machine that is being enrolled has no
   * certificate: it gets an answer but is not recorded.
   */
  async function meet(peer: PeerId, hello: Hello): Promise<void> {
    const { min, max } = hello.protocol;
    if (agreedVersion(nodeProtocol, hello.protocol) === null)
      throw new AgentError(
        'forbidden',
        `${peer} speaks node protocol ${min} to ${max}, this node ${nodeProtocol.min} to ` +
          `${nodeProtocol.max}`,
      );
    if (hello.chain !== undefined) await trust.authorities.offer(hello.chain);
    if (hello.certificate === null)
      return checkRelease('the new machine', hello.version, `install ${version} on it`);
    const certificate = await trust.learn(peer, hello.certificate);
    const own = deps.cluster();
    if (hello.epoch !== null && own.epoch !== null) {
      if (hello.epoch !== own.epoch) {
        deps.strayed(hello, certificate);
        throw new AgentError(
          'epoch-mismatch',
          `${certificate.name} belongs to epoch ${hello.epoch}, ${config.nodeId} to ${own.epoch}`,
        );
      }
      deps.returned(peer);
      if (own.epochNumber === 0 && hello.epochNumber > 0) deps.learnEpoch(hello);
    }
    if (hello.epoch === null) searching.set(peer, true);
    else searching.delete(peer);
    directory.hello(peer, hello, certificate, clock.now().monoMs);
    // The directory has its version by now, so the verifier refuses its other messages too.
    checkRelease(certificate.name, hello.version);
    for (const member of hello.members) directory.hint(member.peerId, member.addresses);
  }

  async function greet(peer: PeerId): Promise<Hello> {
    const body = encodeNodeMessage(ownHello(null));
    const answer = await mesh.request(peer, 'hello', body, { timeoutMs: helloTimeoutMs });
    const hello = decodeNodeMessage('hello', helloSchema, answer);
    await meet(peer, hello);
    return hello;
  }

  async function onHello(from: PeerId, body: Uint8Array): Promise<Uint8Array> {
    const hello = decodeNodeMessage('hello', helloSchema, body);
    try {
      await meet(from, hello);
    } catch (thrown) {
      const { code, message } = asAgentError(thrown);
      if (code !== 'authority-retired' || !directory.isMember(from)) throw thrown;
      // The member missed a CA rotation. It learns the new CA from the answer.
      trust.refused(from, 'hello', { code, detail: message });
    }
    return encodeNodeMessage(ownHello(hello));
  }

  const recordOf = (member: Certificate): Certificate | undefined =>
    directory.configuration().members.find((known) => encodesSame(known, member));

  /** The leader's decision to admit a certified node. */
  async function decide(member: Certificate): Promise<Certificate> {
    const { members } = directory.configuration();
    const known = recordOf(member);
    if (known !== undefined) return known;
    const namesake = members.find(({ name }) => name === member.name);
    if (namesake !== undefined && namesake.peerId !== member.peerId)
      throw new AgentError(
        'conflict',
        `the name ${member.name} belongs to the key ${namesake.peerId}; choose another name, ` +
          'or forget that member first',
      );
    const change = { type: 'admit', member } as const;
    await deps.pace.write(member.peerId, 'admit', () => deps.reconfigure(change, admitTimeoutMs));
    return member;
  }

  /** Lets newcomers share a configuration entry, which every member stores and applies whole. */
  async function gather(): Promise<void> {
    const waitMs = gatherStepMs * (crowdFactor(directory.configuration().members.length) - 1);
    if (waitMs === 0) return;
    gathering ??= sleep(waitMs).then(() => {
      gathering = null;
    });
    await gathering;
  }

  /**
   * A newcomer that has waited too long asks again. It keeps its place in the queue, and needs none
   * if it was admitted meanwhile.
   */
  function admitInTurn(member: Certificate, text: string): Promise<Certificate> {
    const queued = deciding.get(text);
    if (queued !== undefined) return queued.decided;
    const known = recordOf(member);
    if (known !== undefined) return Promise.resolve(known);
    // Newcomers are admitted together, unless they compete for a name or share a key.
    const rivals = [...deciding.values()].filter(
      (other) => other.member.name === member.name || other.member.peerId === member.peerId,
    );
    const decided = Promise.allSettled(rivals.map((rival) => rival.decided))
      .then(gather)
      .then(() => decide(member))
      .finally(() => deciding.delete(text));
    deciding.set(text, { member, decided });
    return decided;
  }

  /** Refuses a newcomer that could not apply the log. Every release gives up on this error code. */
  function checkNewcomer({ peerId, name }: Certificate): void {
    const needed = releaseNeededBy(stateVersionOf(directory.configuration()));
    const runs = directory.infoOf(peerId).version;
    if (runs === null || directory.isMember(peerId)) return;
    if (!isOlder(runs, needed)) return;
    throw new AgentError(
      'cluster-mismatch',
      `${name} runs release ${runs}, but this cluster needs ${needed} or later; ` +
        'upgrade it and start it again',
    );
  }

  async function onAdmit(from: PeerId, body: Uint8Array): Promise<Uint8Array> {
    const admit = decodeNodeMessage('admit', admitSchema, body);
    const own = deps.cluster();
    if (admit.epoch !== own.epoch)
      throw new AgentError('epoch-mismatch', `this is epoch ${own.epoch}`);
    if (!admit.forwarded && admit.peerId !== from)
      throw new AgentError('forbidden', `${from} asks for ${admit.peerId}`);
    const member = await trust.learn(admit.peerId, admit.certificate);
    checkNewcomer(member);
    if (deps.leads())
      return encodeNodeMessage({ certificate: await admitInTurn(member, admit.certificate) });
    const leader = deps.leader();
    if (admit.forwarded || leader === null)
      throw new AgentError('not-leader', `${config.nodeId} knows no leader to admit a member`);
    const forwarded = encodeNodeMessage({ ...admit, forwarded: true });
    return mesh.request(leader, 'admit', forwarded, { timeoutMs: admitTimeoutMs });
  }

  /** Greets the peer at a configured address. Returns null if that is this node itself. */
  async function greetAt(address: string): Promise<Hello | null> {
    try {
      return await greet(await mesh.dial(address, { timeoutMs: helloTimeoutMs }));
    } catch (error) {
      if (asAgentError(error).code === 'conflict') return null;
      throw error;
    }
  }

  async function findCluster(peers: readonly string[], signal: AbortSignal): Promise<FoundCluster> {
    const configured = peers.map((label) => ({ label, address: multiaddrOf(label) }));
    const { lookUp = lookUpAll } = deps;
    const sinceMs = clock.now().monoMs;
    let refusals = 0;
    while (!signal.aborted) {
      const targets = (await Promise.all(configured.map((one) => targetsOf(one, lookUp)))).flat();
      const answers = await Promise.allSettled(targets.map(({ address }) => greetAt(address)));
      const whys: string[] = [];
      for (const [i, answer] of answers.entries()) {
        if (answer.status === 'fulfilled') {
          const { clusterId = null, epoch = null } = answer.value ?? {};
          if (clusterId === null || epoch === null) {
            const what = answer.value ? 'in no cluster yet' : 'this node itself';
            whys.push(`${targets[i]?.label} is ${what}`);
            continue;
          }
          joinBlocker.over();
          const { epochNumber = 0, parentEpoch = null } = answer.value ?? {};
          return { clusterId, epoch, epochNumber, parentEpoch };
        }
        const error = asAgentError(answer.reason);
        whys.push(error.message);
        // A peer that goes down in the middle of a handshake looks like a refusal, once.
        if (hopeless.has(error.code)) refusals += 1;
        if (refusals >= refusalsMax) throw error;
      }
      joinBlocker.met(
        'no member was reached at the given peers',
        whys.slice(0, whysMax).join('; '),
      );
      await pause(retryAfterMs(clock.now().monoMs - sinceMs), signal);
    }
    throw new AgentError('stopped', 'stopped while searching for a cluster');
  }

  return {
    greet,
    onHello,
    onAdmit,
    findCluster,
    join: (signal) => askAdmission(deps, joinBlocker, signal),
    joinBlocker: joinBlocker.why,
  };
}
