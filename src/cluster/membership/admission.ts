/**
 * Gets a member record for a node that is not in the configuration yet. The node presents its
 * certificate repeatedly, and stops with a clear error when waiting can't change the answer.
 */
import type { EpochId, Ms, PeerId } from '#base/brand.ts';
import type { Clock } from '#base/clock.ts';
import { AgentError, asAgentError, type ErrorCode } from '#base/error.ts';
import { pause } from '#base/system/deadline.ts';
import type { Certificate } from '#base/wire/cluster/member.ts';
import {
  admittedSchema,
  decodeNodeMessage,
  encodeNodeMessage,
} from '#base/wire/cluster/node-message.ts';
import type { Mesh } from '../mesh/api.ts';
import type { Verifier } from '../trust/verifier.ts';
import { hopeless, type JoinBlocker } from './join-blocker.ts';

export const admitTimeoutMs: Ms = 5000;
/**
 * How long `authority-retired` is retried. A node that missed a CA rotation learns of it from any
 * peer and renews its certificate in the background, which may take several tries.
 */
const renewalMsMax: Ms = 60_000;

/**
 * The pause before a newcomer asks again. It grows, so that many newcomers leave a member that is
 * still starting the time to do so, and it adds at most a tenth to their wait.
 */
export const retryAfterMs = (waitedMs: Ms): Ms => Math.min(2000, Math.max(100, waitedMs / 10));

export interface AdmissionDeps {
  readonly config: { readonly data: string };
  readonly mesh: Pick<Mesh, 'peerId' | 'links' | 'request'>;
  readonly trust: Pick<Verifier, 'own'>;
  readonly clock: Clock;
  readonly cluster: () => { readonly epoch: EpochId | null };
  readonly leader: () => PeerId | null;
}

/**
 * The peers to ask: the leader if it is known and linked, otherwise all linked peers, which forward
 * the request. In a large cluster a new node has few links, perhaps none to the leader.
 */
function peersToAsk({ mesh, leader: known }: AdmissionDeps): PeerId[] {
  const leader = known();
  const linked = mesh
    .links()
    .filter((link) => link.connected)
    .map((link) => link.peerId);
  return leader !== null && linked.includes(leader) ? [leader] : linked;
}

function isFinal(code: ErrorCode, askedForMs: Ms): boolean {
  // This peer is in an epoch that this node has left. Another peer may be in the right one.
  if (code === 'epoch-mismatch') return false;
  if (code === 'authority-retired') return askedForMs >= renewalMsMax;
  return hopeless.has(code);
}

/** Adds the remedy for a forgotten key or a taken name: join with a new key and keep the blocks. */
function finalError(error: AgentError, data: string): AgentError {
  if (error.code !== 'forbidden' && error.code !== 'conflict') return error;
  const way = `bellwether repair --as-new-node --force --data ${data}`;
  const then = error.code === 'conflict' ? ', then join with a new token and another --name' : '';
  const text = `${error.message}. To do so and keep its blocks, first run: ${way}${then}`;
  return new AgentError(error.code, text, { cause: error });
}

/** Retries until the leader has created the member record, and returns it. */
export async function askAdmission(
  deps: AdmissionDeps,
  joinBlocker: JoinBlocker,
  signal: AbortSignal,
): Promise<Certificate> {
  const { mesh, trust, clock } = deps;
  const { epoch } = deps.cluster();
  if (epoch === null) throw new AgentError('internal', 'admission is asked for before hello');
  const sinceMs = clock.now().monoMs;
  let last = 'no member is linked';
  while (!signal.aborted) {
    for (const peer of peersToAsk(deps))
      try {
        const certificate = trust.own().text; // changes when it is renewed
        const asked = { peerId: mesh.peerId, certificate, epoch, forwarded: false };
        const body = encodeNodeMessage(asked);
        const answer = await mesh.request(peer, 'admit', body, { timeoutMs: admitTimeoutMs });
        joinBlocker.over();
        return decodeNodeMessage('admitted', admittedSchema, answer).certificate;
      } catch (thrown) {
        const error = asAgentError(thrown);
        if (isFinal(error.code, clock.now().monoMs - sinceMs))
          throw finalError(error, deps.config.data);
        last = error.message;
      }
    joinBlocker.met('this node was not admitted', last);
    await pause(retryAfterMs(clock.now().monoMs - sinceMs), signal);
  }
  throw new AgentError('stopped', `stopped before this node was admitted: ${last}`);
}
