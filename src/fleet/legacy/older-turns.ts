/**
 * Answers `restart-turn`, with which members up to release 0.6 ask for an automatic restart. Such
 * a member would release a reservation in its own name at once. So the leader takes the stop
 * reservation for it, and holds that until the member is done or silent.
 */
import type { Ms, PeerId } from '../../base/brand.ts';
import type { Node } from '../../node/node.ts';
import {
  type RestartLockRequest,
  restartTurnRequest,
  restartTurnSchema,
} from '../../wire/federation-message.ts';
import { decodeNodeMessage, encodeNodeMessage } from '../../wire/node-message.ts';
import type { RestartsDeps } from '../restarts.ts';
import { turnMsMax, waitsFor } from '../rules/turn.ts';

/** A member reports every 2 s, and less often under load. */
const silentMsMax: Ms = 12_000;
const pollMs: Ms = 200;

export type OlderTurnsDeps = Omit<RestartsDeps, 'daemons' | 'olderLock' | 'event'>;

interface Guest {
  readonly peer: PeerId;
  heardMs: Ms;
  isDone: boolean;
}

export function serveOlderTurns(node: Pick<Node, 'peers' | 'replica'>, deps: OlderTurnsDeps): void {
  const { nowMs } = deps;
  let guest: Guest | null = null;
  /** When each member began to wait, and when it last asked. */
  const waits = new Map<PeerId, { readonly sinceMs: Ms; readonly askedMs: Ms }>();

  function waitedMsOf(peer: PeerId): Ms {
    for (const [one, { askedMs }] of waits) if (nowMs() - askedMs > silentMsMax) waits.delete(one);
    const sinceMs = waits.get(peer)?.sinceMs ?? nowMs();
    waits.set(peer, { sinceMs, askedMs: nowMs() });
    return nowMs() - sinceMs;
  }

  async function host(peer: PeerId): Promise<void> {
    const own: Guest = { peer, heardMs: nowMs(), isDone: false };
    const endMs = nowMs() + turnMsMax;
    const goesOn = (): boolean => nowMs() < Math.min(endMs, own.heardMs + silentMsMax);
    guest = own;
    while (!own.isDone && goesOn() && !deps.isStopping()) await deps.pause(pollMs);
    guest = null;
  }

  /** The request names no daemon. In a turn that began under another leader, it is down already. */
  function grant(peer: PeerId, hasBegun: boolean): Promise<boolean> {
    const holdsCopies = deps.kuboIsStore && !hasBegun;
    const facts = { holdsCopies, unknownCopies: deps.unknownCopies(), waitedMs: waitedMsOf(peer) };
    const question = { onBehalfOf: peer, waitsFor: (code: string) => waitsFor(code, facts) };
    const given = Promise.withResolvers<boolean>();
    const turn = deps.operations().inTurn(question, () => {
      given.resolve(true);
      return host(peer);
    });
    return Promise.race([given.promise, turn.then(() => false)]);
  }

  async function decide(peer: PeerId, step: RestartLockRequest['step']): Promise<boolean> {
    if (guest?.peer === peer) {
      guest.heardMs = nowMs();
      guest.isDone ||= step === 'done';
      return !guest.isDone;
    }
    if (guest !== null || step === 'done' || node.replica.mayAct() === null) return false;
    return grant(peer, step === 'begun');
  }

  node.peers.serve(restartTurnRequest, 'member', async (from, body) => {
    const { step } = decodeNodeMessage('restart turn', restartTurnSchema, body);
    return encodeNodeMessage({ given: await decide(from, step) });
  });
}
