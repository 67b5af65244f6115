/**
 * Runs the failure detector on the real mesh: sends its direct and indirect probes, feeds it the
 * results, and wakes it when it asks. A request timeout is not a result. The detector's own
 * deadline decides, and local stalls extend that deadline.
 */
import type { Ms, PeerId } from '#base/brand.ts';
import type { Clock } from '#base/clock.ts';
import { asAgentError } from '#base/error.ts';
import {
  decodeNodeMessage,
  encodeNodeMessage,
  probeRequest,
  type ReachAnswer,
  reachAnswerSchema,
  reachRequest,
  reachSchema,
} from '#base/wire/cluster/node-message.ts';
import type { Node } from '../node/node.ts';
import type { DetectorAction, FailureDetector } from './rules/failure-detector.ts';
import { lagMsMin } from './rules/local-health.ts';
import type { ProbeResult } from './rules/probes.ts';

/** The request timeout, far beyond every deadline of the detector that matters. */
const requestMsMax: Ms = 5000;
/** How long a helper waits for the target of an indirect probe. */
const reachMs: Ms = 400;
/** Gossip is batched for this long, because each step goes over all members. */
const gatherMs: Ms = 50;
/**
 * The detector steps only from timers, so that it sees when the event loop was late. Stepping while
 * sockets are being read would blame peers for answers that are still unread.
 */
const atOnceMs: Ms = 1;

export interface Prober {
  start(): void;
  stop(): void;
  /** Schedules a step at once, after a local input. */
  wake(): void;
  /** Schedules a batched step, after gossip. There may be hundreds of calls a second. */
  soon(): void;
}

export interface ProberDeps {
  readonly node: {
    readonly mesh: Pick<Node['mesh'], 'peerId' | 'request'>;
    readonly peers: Pick<Node['peers'], 'serve'>;
  };
  readonly clock: Clock;
  readonly detector: Pick<FailureDetector, 'step' | 'nextWakeMs' | 'result' | 'knowsLink'>;
  /** Asks for a new health record whose beat is above this. */
  readonly onPublish: (above: number) => void;
  readonly onChanged: (change: Extract<DetectorAction, { type: 'changed' }>) => void;
}

export function createProber(deps: ProberDeps): Prober {
  const { node, clock, detector } = deps;
  let timer: NodeJS.Timeout | null = null;
  let dueMs: Ms = Number.POSITIVE_INFINITY;
  let running = false;
  const nowMs = (): Ms => clock.now().monoMs;

  const ask = (peer: PeerId, timeoutMs: Ms): Promise<Uint8Array> =>
    node.mesh.request(peer, probeRequest, new Uint8Array(0), { timeoutMs, linkedOnly: true });

  function report(result: ProbeResult): void {
    if (!running) return;
    detector.result(result, nowMs());
    soon(atOnceMs);
  }

  function probe(id: number, peer: PeerId): void {
    ask(peer, requestMsMax).then(
      () => report({ type: 'answered', id, peer }),
      (thrown: unknown) => {
        const { code } = asAgentError(thrown);
        // A starting agent does not know this request, but its answer shows that it is alive.
        if (code === 'not-built') report({ type: 'answered', id, peer });
        else if (code !== 'timeout') report({ type: 'no-link', id, peer });
      },
    );
  }

  function askHelp(id: number, helper: PeerId, peer: PeerId): void {
    const body = encodeNodeMessage({ peer });
    node.mesh
      .request(helper, reachRequest, body, { timeoutMs: requestMsMax, linkedOnly: true })
      .then((bytes) => decodeNodeMessage('reach', reachAnswerSchema, bytes).answer)
      .then(
        (answer) => report({ type: 'helped', id, helper, answer }),
        (thrown: unknown) => {
          // The helper answered, if only with an error.
          if (asAgentError(thrown).code !== 'timeout')
            report({ type: 'helped', id, helper, answer: 'unknown' });
        },
      );
  }

  async function help(body: Uint8Array): Promise<Uint8Array> {
    const { peer } = decodeNodeMessage('reach', reachSchema, body);
    const reply = (answer: ReachAnswer['answer']): Uint8Array => encodeNodeMessage({ answer });
    if (peer === node.mesh.peerId) return reply('reached');
    if (!detector.knowsLink(peer)) return reply('unknown');
    const begunMs = nowMs();
    try {
      await ask(peer, reachMs);
      return reply('reached');
    } catch (thrown) {
      if (asAgentError(thrown).code === 'not-built') return reply('reached');
      // After a local stall the answer may still be unread, so the result is unknown.
      return reply(nowMs() - begunMs > reachMs + lagMsMin ? 'unknown' : 'not-reached');
    }
  }

  function arm(atMs: Ms): void {
    if (timer !== null) clearTimeout(timer);
    dueMs = atMs;
    timer = setTimeout(wake, Math.max(1, atMs - nowMs()));
    timer.unref();
  }

  function soon(afterMs: Ms): void {
    const atMs = nowMs() + afterMs;
    if (running && atMs < dueMs) arm(atMs);
  }

  function wake(): void {
    if (!running) return;
    let above: number | null = null;
    for (const action of detector.step(nowMs()))
      if (action.type === 'say') above = Math.max(above ?? 0, action.above);
      else if (action.type === 'changed') deps.onChanged(action);
      else if (action.type === 'probe') probe(action.id, action.peer);
      else askHelp(action.id, action.helper, action.peer);
    arm(detector.nextWakeMs());
    if (above !== null) deps.onPublish(above);
  }

  return {
    wake: () => soon(atOnceMs),
    soon: () => soon(gatherMs),
    start: () => {
      running = true;
      // The echo lets a full-sized probe check both directions (narrow-links.ts).
      node.peers.serve(probeRequest, 'member', (_, body) => body);
      node.peers.serve(reachRequest, 'member', (_, body) => help(body));
      wake();
    },
    stop: () => {
      running = false;
      if (timer !== null) clearTimeout(timer);
    },
  };
}
