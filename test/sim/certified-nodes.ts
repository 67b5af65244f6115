/**
 * Certificates in a simulated cluster. As in the agent, nodes present them when they connect, scan
 * their log for changes and renew them in time. A certificate lasts only seconds here, so that its
 * whole life cycle fits into one seed.
 */
import { present } from '#base/assert.ts';
import type { Ms, PeerId } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import type { Prng } from '#base/prng.ts';
import type { Certificate } from '#base/wire/cluster/member.ts';
import { certificateLifeMs, claimsOf, datedFrom } from '#base/wire/trust/certificate.ts';
import {
  type CertificateChecks,
  createCertificateChecks,
  type LogStatement,
  statementOf,
} from './certificate-checks.ts';
import { createNodeCredentials, type NodeCredentials, sign } from './node-credentials.ts';
import type { SimNode } from './sim-node-api.ts';
import type { World } from './world.ts';

export interface CertifiedNodes {
  readonly checks: CertificateChecks;
  credentialsOf(node: SimNode): NodeCredentials;
  /** This node's wall time, sped up so that certificates expire during a run. */
  wallMs(node: SimNode): Ms;
  /** The running nodes that hold the newest CA secret key. */
  signers(): SimNode[];
  /** Why some node is refused, or its certificate differs from its record; null if none is. */
  unrest(): string | null;
}

/** How long a certificate lasts here. */
export const lifeMs: Ms = 12_000;
const haste = certificateLifeMs / lifeMs;
export const firstKey = 'key-1';
const scanMsMin: Ms = 100;
const scanMsMax: Ms = 300;
/** A peer that is refused is asked again for its certificate this seldom. */
const greetAgainMs: Ms = 500;
const requestBytes = 1000;

interface CertifiedNode {
  readonly credentials: NodeCredentials;
  readonly greeted: Map<PeerId, Ms>;
  startedMs: Ms;
  /** The log has been scanned up to this index. */
  scannedTo: number;
  logged: LogStatement;
}

/** `members`: as what they are certified at first. */
export function createCertifiedNodes(
  world: World,
  prng: Prng,
  members: readonly Certificate[],
): CertifiedNodes {
  const { queue, network, log } = world;
  const sinceMs = queue.nowMs();
  const checks = createCertificateChecks(world.fail);
  const byNode = new Map<SimNode, CertifiedNode>();

  const wallMs = (node: SimNode): Ms =>
    node.clock.wallMs(queue.nowMs()) + (queue.nowMs() - sinceMs) * haste;

  function make(node: SimNode): CertifiedNode {
    const { id: self, clusterId } = node;
    const member = members.find(({ peerId }) => peerId === self) ?? node.certificate;
    checks.onGiven(member);
    const certificate = sign(firstKey, datedFrom(claimsOf(clusterId, member, 1), wallMs(node)));
    checks.onSigned(certificate);
    const credentials = createNodeCredentials({
      self,
      clusterId,
      certificate,
      root: firstKey,
      wallMs: () => wallMs(node),
      isMember: (peer) => recordOf(node, peer) !== null,
    });
    if (member.role === 'master') credentials.secrets.add(firstKey);
    const logged = statementOf({ statements: [], certificates: [] });
    return { credentials, greeted: new Map(), startedMs: node.startedMs(), scannedTo: 0, logged };
  }

  /** After a restart, the node has forgotten the certificates of the others. */
  function certifiedOf(node: SimNode): CertifiedNode {
    const own = byNode.get(node) ?? make(node);
    byNode.set(node, own);
    if (own.startedMs === node.startedMs()) return own;
    own.startedMs = node.startedMs();
    own.credentials.restart();
    own.greeted.clear();
    // Not 0: a power cut may leave an empty catalog, which invalidates the earlier scan.
    own.scannedTo = -1;
    follow(node, own);
    return own;
  }

  function follow(node: SimNode, own: CertifiedNode): void {
    const index = node.catalog.appliedIndex();
    if (index === own.scannedTo) return;
    const payload = log.oracle.credentials.at(index);
    own.scannedTo = index;
    own.logged = statementOf(payload);
    if (own.credentials.follow(payload)) certified(node, own.credentials);
  }

  /** The node adopts a new certificate and presents it to its linked peers. */
  function certified(node: SimNode, credentials: NodeCredentials): void {
    node.certificate = credentials.own().member;
    node.post({ type: 'certified', certificate: node.certificate });
    for (const other of world.nodes) if (linked(node, other)) greet(node, other);
  }

  const linked = (a: SimNode, b: SimNode): boolean =>
    a !== b && b.state() === 'running' && network.connected(a.number, b.number);

  /** A request and its answer; nothing happens where either gets lost. */
  function ask(from: SimNode, to: SimNode, answered: () => void): void {
    network.stream(from.number, to.number, requestBytes, (whole) => {
      if (whole && from.state() === 'running' && to.state() === 'running') orRefused(answered);
    });
  }

  function orRefused(run: () => void): void {
    try {
      run();
    } catch (thrown) {
      if (!(thrown instanceof AgentError)) throw thrown;
      world.trace.line(queue.nowMs(), () => `refused: ${thrown.code} ${thrown.message}`);
    }
  }

  function greet(from: SimNode, to: SimNode): void {
    ask(from, to, () => {
      const a = certifiedOf(from).credentials;
      const b = certifiedOf(to).credentials;
      orRefused(() => b.meet(from.id, a.hello()));
      a.meet(to.id, b.hello());
    });
  }

  const signers = (): SimNode[] =>
    world.nodes.filter(
      (node) => node.state() === 'running' && certifiedOf(node).credentials.signer(),
    );

  /**
   * The node that signs the next certificate. A master signs its own, unless it missed a CA
   * rotation while it was down.
   */
  function certifierOf(node: SimNode, credentials: NodeCredentials): SimNode | null {
    const others = signers().filter((other) => linked(node, other));
    const signs = credentials.signer() !== null;
    if (signs && (credentials.isSignerNewest() || others.length === 0)) return node;
    return others.length === 0 ? null : prng.pick(others);
  }

  /** A master gets the secret as well. */
  function renew(node: SimNode, { credentials }: CertifiedNode): void {
    const master = certifierOf(node, credentials);
    if (master === null) return;
    const answer = (): void => {
      const { credentials: theirs } = certifiedOf(master);
      const record = recordOf(master, node.id);
      if (record === null || theirs.signer() === null) return;
      const certificate = theirs.certify(node.id, credentials.own().text, record);
      checks.onSigned(certificate);
      credentials.take({ certificate, chain: theirs.hello().chain });
      if (credentials.own().text === certificate) certified(node, credentials);
      if (node.certificate.role === 'master')
        for (const secret of theirs.secrets) credentials.secrets.add(secret);
    };
    if (master === node) orRefused(answer);
    else ask(node, master, answer);
  }

  const recordOf = (by: SimNode, peer: PeerId): Certificate | null =>
    by
      .core()
      ?.status(by.now())
      .configuration.members.find(({ peerId }) => peerId === peer) ?? null;

  function scan(slot: number): void {
    queue.in(prng.range(scanMsMin, scanMsMax), () => scan(slot));
    const node = present(world.nodes[slot], 'a node');
    if (node.state() !== 'running') return;
    const own = certifiedOf(node);
    follow(node, own);
    const { credentials } = own;
    const lacksSecret = node.certificate.role === 'master' && credentials.signer() === null;
    if (credentials.isDue() || lacksSecret) renew(node, own);
  }

  for (const node of world.nodes) {
    certified(node, certifiedOf(node).credentials);
    scan(node.number);
  }
  world.checkCertificatesBy((to, from) => {
    const { credentials, greeted, logged } = certifiedOf(to);
    const { certificate } = credentials.judge(from);
    const nowMs = queue.nowMs();
    if (certificate !== null)
      checks.onHeard({ to: to.id, from, certificate, logged, wallMs: wallMs(to) });
    else if (nowMs - (greeted.get(from) ?? Number.NEGATIVE_INFINITY) > greetAgainMs) {
      greeted.set(from, nowMs);
      greet(to, present(world.node(from), from));
    }
    return certificate;
  }, greet);

  function complaint(by: SimNode, about: SimNode, record: Certificate): string | null {
    const { certificate, refusal } = certifiedOf(by).credentials.judge(about.id);
    if (certificate === null) return `${by.id} refuses ${about.id}: ${refusal.code}`;
    if (certificate.role === record.role) return null;
    return `${about.id} is a ${record.role} and certified as ${certificate.role}`;
  }

  return {
    checks,
    wallMs,
    signers,
    credentialsOf: (node) => certifiedOf(node).credentials,
    unrest: () => {
      const leader = world.nodes.find((node) => node.leads());
      if (leader === undefined) return 'nobody leads';
      const members = world.nodes.flatMap((node) => {
        const record = node.state() === 'running' ? recordOf(leader, node.id) : null;
        return record === null ? [] : { node, record };
      });
      for (const by of members)
        for (const { node, record } of members) {
          const text = complaint(by.node, node, record);
          if (text !== null) return text;
        }
      return null;
    },
  };
}
