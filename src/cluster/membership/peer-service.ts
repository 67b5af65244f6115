/**
 * Handles everything that arrives from the mesh (consensus frames, links, requests, streams and
 * gossip) and authorizes it by the sender's certificate. A frame becomes a consensus event only if
 * its sender is known, it decodes, and the sender's role allows it. Requests are denied unless a
 * handler is registered. No exception from the frame or gossip handlers reaches the mesh, where it
 * would end the process. Until the replica exists, only `hello` is answered.
 */

import type { Ms, PeerId } from '#base/brand.ts';
import type { Clock } from '#base/clock.ts';
import { AgentError, asAgentError, type ErrorCode } from '#base/error.ts';
import { decodeMessage } from '#base/wire/cluster/consensus-message.ts';
import { compileFailoverSchemas } from '#base/wire/cluster/consensus-schema.ts';
import { decodeGossip, type Gossip } from '#base/wire/cluster/gossip.ts';
import type { Certificate } from '#base/wire/cluster/member.ts';
import { lacksRight } from '#base/wire/cluster/message-rights.ts';
import type { EmitEvent } from '#base/wire/event.ts';
import type { Event } from '../consensus/api.ts';
import type { MeshHandlers } from '../mesh/api.ts';
import type { Leadership } from '../replica/leadership.ts';
import type { Directory } from '../replica/peer-directory.ts';
import { snapshotStream } from '../replica/snapshot-sender.ts';
import type { Snapshots } from '../replica/snapshot-transfer.ts';
import type { AgentMetrics } from '../telemetry/metrics.ts';
import type { Need, RequestHandler, RequestServer } from '../trust/api.ts';
import type { IdentityClashMonitor } from '../trust/identity-clash.ts';
import type { RefusalLog } from '../trust/refusal-log.ts';
import type { Verifier } from '../trust/verifier.ts';
import type { Membership } from './membership.ts';
import { createProposalLimiter, type ProposalLimiter } from './proposal-limiter.ts';

export interface PeerServiceDeps {
  readonly clock: Clock;
  readonly metrics: AgentMetrics;
  readonly membership: () => Membership;
  readonly trust: () => Verifier;
  readonly directory: () => Directory;
  readonly leadership: () => Leadership | null;
  readonly snapshots: () => Snapshots | null;
  readonly clashes: () => IdentityClashMonitor;
  readonly refusalLog: RefusalLog;
  readonly post: (event: Event) => void;
  readonly event: EmitEvent;
}

/** Observes incoming traffic. It is called after the rest of the agent has handled it. */
export interface PeerWatcher {
  /** Any message from this peer over its own link. */
  onMessage(peer: PeerId): void;
  onLink(peer: PeerId, open: boolean): void;
  /** `publishedMs`: by this node's monotonic clock. The record may have been relayed. */
  onGossip(peer: PeerId, record: Gossip, publishedMs: Ms): void;
}

export interface PeerService extends RequestServer {
  readonly handlers: MeshHandlers;
  /** Limits the log entries that peers can cause by reporting on themselves. */
  readonly pace: ProposalLimiter;
  /** One watcher, for as long as the agent runs. */
  watch(watcher: PeerWatcher): void;
  /**
   * Gives the watcher the peer's last health record again. The mesh delivers each record once,
   * which may be before the watcher is there or knows that peer as a member.
   */
  replayHealth(peer: PeerId): void;
}

/** Refusals of a peer's identity, as opposed to its message. */
const refusing = new Set<ErrorCode>([
  'certificate-missing',
  'certificate-invalid',
  'certificate-expired',
  'certificate-revoked',
  'authority-retired',
  'role-not-certified',
  'cluster-mismatch',
]);

/** A peer that was greeted this recently is not asked again when a second link opens. */
const greetAgainMs = 2000;
/** A peer that has presented no certificate by then is reported as refused. */
const introductionMs = 5000;

/** Explains a member's `not-built`: an agent registers its requests just after it has joined. */
export const startingError = (member: string): AgentError =>
  new AgentError('unavailable', `${member} does not answer (its agent is starting)`);

export function createPeerService(deps: PeerServiceDeps): PeerService {
  const { clock, metrics } = deps;
  compileFailoverSchemas();
  const answers = new Map<string, { need: Need; answer: RequestHandler }>();
  const greetings = new Map<PeerId, { readonly atMs: Ms; readonly answered: Promise<boolean> }>();
  let watcher: PeerWatcher | null = null;
  const unauthenticated = new Map<PeerId, number>();
  /** Has at most one record for each certified peer. */
  const lastHealth = new Map<PeerId, { record: Gossip; publishedMs: Ms }>();

  /** Returns false if the exchange broke off, so that a later one may succeed. */
  async function exchangeHellos(peer: PeerId): Promise<boolean> {
    try {
      await deps.membership().greet(peer);
      return true;
    } catch (thrown) {
      greetings.delete(peer);
      const { code, message } = asAgentError(thrown);
      note(peer, 'hello', thrown);
      deps.event('hello-failed', { peer, code, detail: message });
      return code !== 'timeout' && code !== 'unavailable';
    }
  }

  function greet(peer: PeerId): Promise<boolean> {
    const atMs = clock.now().monoMs;
    const last = greetings.get(peer);
    if (last !== undefined && atMs - last.atMs < greetAgainMs) return last.answered;
    if (greetings.size > 1024) greetings.clear();
    const answered = exchangeHellos(peer);
    greetings.set(peer, { atMs, answered });
    return answered;
  }

  const isUnknown = (peer: PeerId): boolean =>
    deps.trust().judge(peer).refusal?.code === 'certificate-missing';

  /**
   * A request can overtake the hellos on a new link, such as the first one to a restarted node. Its
   * sender takes a refusal as final, so the request waits for the certificate.
   */
  async function awaitCertificate(peer: PeerId): Promise<void> {
    const wasAnswered = await greet(peer);
    if (!wasAnswered && isUnknown(peer) && isFresh(peer))
      throw new AgentError(
        'unavailable',
        "this node has not received the sender's certificate yet",
      );
  }

  /** A link opens before the hellos are exchanged. Frames in between are dropped unreported. */
  function isFresh(peer: PeerId): boolean {
    const nowMs = clock.now().monoMs;
    if (unauthenticated.size > 1024) unauthenticated.clear();
    const sinceMs = unauthenticated.get(peer) ?? nowMs;
    unauthenticated.set(peer, sinceMs);
    return nowMs - sinceMs < introductionMs;
  }

  /** Returns the sender's certificate. If there is no valid one, records the refusal and throws. */
  function certified(from: PeerId, what: string): Certificate {
    const { certificate, refusal } = deps.trust().judge(from);
    if (certificate !== null) return certificate;
    // Its hello may be lost, or its certificate was renewed meanwhile.
    void greet(from);
    if (refusal.code === 'certificate-missing' && isFresh(from)) {
      metrics.count('frames_unjudged');
      throw new AgentError(refusal.code, refusal.detail);
    }
    return refuse(from, what, refusal.code, refusal.detail);
  }

  function refuse(from: PeerId, what: string, code: ErrorCode, detail: string): never {
    metrics.count('peers_refused');
    deps.trust().refused(from, what, { code, detail });
    throw new AgentError(code, detail);
  }

  /** Counts a refusal that another module decided. */
  function note(from: PeerId, what: string, thrown: unknown): void {
    const { code, message } = asAgentError(thrown);
    if (!refusing.has(code)) return;
    metrics.count('peers_refused');
    deps.trust().refused(from, what, { code, detail: message });
  }

  function checkNeed(from: PeerId, name: string, need: Need): void {
    if (need === 'nothing') return;
    const certificate = certified(from, name);
    const { role, leads } = certificate;
    const allowed = need === 'member' || (need === 'leads' ? leads : role === 'master');
    if (allowed) return;
    const detail = `${certificate.name} is certified as ${role} and may not send ${name}`;
    refuse(from, name, 'role-not-certified', detail);
  }

  function onFrame(from: PeerId, frame: Uint8Array): void {
    metrics.count('frames_received');
    try {
      // Authenticate first, so that an unauthenticated peer costs no decoding time.
      const certificate = certified(from, 'frame');
      const message = decodeMessage(frame);
      // Two machines run with this voter's key and can't be told apart, so neither counts.
      if (certificate.votes && deps.clashes().clashes(from)) return;
      const lacking = lacksRight(certificate, message);
      if (lacking !== null) refuse(from, message.type, 'role-not-certified', lacking);
      deps.leadership()?.heard(from);
      deps.directory().heard(from, clock.now().monoMs);
      watcher?.onMessage(from);
      deps.post({ type: 'message', from, certificate, message });
    } catch (thrown) {
      const { code, message } = asAgentError(thrown);
      if (refusing.has(code)) return;
      metrics.count('frames_undecodable');
      deps.event('frame-refused', { peer: from, code, detail: message.slice(0, 300) });
    }
  }

  function onGossip(from: PeerId, topic: string, body: Uint8Array, atMs: Ms): void {
    try {
      const record = decodeGossip(topic, body);
      const directory = deps.directory();
      const { monoMs } = clock.now();
      // Earlier gossip gives the peer's clock offset. Until then its clock counts as right.
      const ageMs = Math.max(0, (directory.wallTimeOf(from, monoMs) ?? clock.wallMs()) - atMs);
      if (record.type === 'member') directory.gossip(from, record, monoMs);
      // Only health records, sent every few seconds, give the time. A member record may be minutes
      // old.
      else directory.wallTime(from, atMs, monoMs);
      if (record.type === 'health' && record.reasons.some(({ code }) => code === 'identity-clash'))
        deps.clashes().noteReport(from, monoMs - ageMs);
      if (record.type === 'health') lastHealth.set(from, { record, publishedMs: monoMs - ageMs });
      watcher?.onGossip(from, record, monoMs - ageMs);
    } catch (thrown) {
      metrics.count('gossip_refused');
      const { code, message } = asAgentError(thrown);
      deps.event('gossip-refused', { peer: from, code, detail: message.slice(0, 300) });
    }
  }

  /** Accepts gossip from a peer with a valid certificate. A member record carries its own. */
  async function mayGossip(from: PeerId, topic: string, body: Uint8Array): Promise<boolean> {
    try {
      const record = decodeGossip(topic, body);
      const trust = deps.trust();
      if (record.type === 'member' && record.certificate !== undefined) {
        const { name, role } = await trust.learn(from, record.certificate);
        if (name === record.name && role === record.role) return true;
        // Published before the peer learned its new role. A role in gossip is only a hint.
        if (trust.issued(from) !== null && name === record.name) return true;
        throw new AgentError(
          'role-not-certified',
          `${name} is certified as ${role} and calls itself ${record.name}, ${record.role}`,
        );
      }
      const { refusal } = trust.judge(from);
      if (refusal === null) return true;
      throw new AgentError(refusal.code, refusal.detail);
    } catch (thrown) {
      metrics.count('gossip_refused');
      const { code } = asAgentError(thrown);
      // A peer that this node has not met yet is not at fault. Its record is requested again.
      if (code !== 'certificate-missing') note(from, `gossip ${topic}`, thrown);
      return false;
    }
  }

  const pace = createProposalLimiter({
    clock,
    onHeldBack: (peer, what, isNews) => {
      metrics.count('entries_held_back');
      if (isNews) deps.event('entries-held-back', { peer, what });
    },
  });

  return {
    pace,
    serve: (name, need, answer) => answers.set(name, { need, answer }),
    watch: (next) => {
      watcher = next;
    },
    replayHealth: (peer) => {
      const last = lastHealth.get(peer);
      if (last !== undefined) watcher?.onGossip(peer, last.record, last.publishedMs);
    },
    handlers: {
      knows: (peer) => deps.trust().judge(peer).refusal === null || deps.directory().isMember(peer),
      mayGossip,
      onFrame,
      onGossip,
      onClash: (clash) => deps.clashes().note(clash),
      onHandshakeFailed: (address) =>
        deps.refusalLog.refused({ host: 'mesh', code: 'handshake-failed', address, peer: null }),
      onTurnedAway: (peer, address) =>
        deps.refusalLog.refused({ host: 'mesh', code: 'turned-away', address, peer }),
      onLink: (peer, change) => {
        deps.post({ type: 'link', peer, change });
        if (change === 'opened') void greet(peer);
        if (change === 'opened' || change === 'closed') watcher?.onLink(peer, change === 'opened');
        if (change === 'closed') unauthenticated.delete(peer);
      },
      onRequest: async (from, name, body) => {
        const served = answers.get(name);
        if (served === undefined)
          throw new AgentError('not-built', `this node answers no request ${name.slice(0, 64)}`);
        if (served.need !== 'nothing' && isUnknown(from)) await awaitCertificate(from);
        checkNeed(from, name, served.need);
        deps.directory().heard(from, clock.now().monoMs);
        watcher?.onMessage(from);
        try {
          return await served.answer(from, body);
        } catch (thrown) {
          note(from, name, thrown);
          throw thrown;
        }
      },
      onStream: async (from, name, header, source) => {
        const snapshots = deps.snapshots();
        if (name !== snapshotStream || snapshots === null)
          throw new AgentError('not-built', `this node takes no stream ${name.slice(0, 64)}`);
        const { votes, role } = certified(from, name);
        if (!votes) refuse(from, name, 'role-not-certified', `a ${role} sends no ${name}`);
        await snapshots.receive(from, header, source);
      },
    },
  };
}
