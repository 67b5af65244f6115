/**
 * A request and its answer between two simulated machines. As on a TCP connection, a lost packet is
 * sent again and none arrives twice. The call fails when the connection closes or its time is up.
 */
import type { Ms } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import type { Outcome } from '#replication/machine/api.ts';
import type { SimNode } from '../sim-node-api.ts';
import type { World } from '../world.ts';
import { speedUp } from './settings.ts';
import type { Done } from './sim-driver.ts';

const resendMs: Ms = 150;

export interface RemoteCall<T> {
  readonly from: SimNode;
  /** null if no machine has that identity any more. */
  readonly to: SimNode | null;
  /** On the step machines' clocks. */
  readonly timeoutMs: Ms;
  /** Runs on the receiver. */
  readonly serve: (answer: Done<T>) => void;
}

export function remoteCall<T>(world: World, call: RemoteCall<T>, done: Done<T>): void {
  const { queue, network } = world;
  const { from, to } = call;
  const endMs = queue.nowMs() + call.timeoutMs / speedUp;
  const receiver = to?.core();
  let isServed = false;
  let answer: Outcome<T> | null = null;
  let hasEnded = false;

  function end(outcome: Outcome<T>): void {
    if (hasEnded) return;
    hasEnded = true;
    done(outcome);
  }

  function send(a: SimNode, b: SimNode, arrive: () => void): void {
    if (a === b) queue.in(0.01, arrive);
    else network.send(a.number, b.number, { type: 'call', arrive });
  }

  function sendAnswer(peer: SimNode, outcome: Outcome<T>): void {
    answer = outcome;
    if (peer.core() === receiver) send(peer, from, () => end(outcome));
  }

  function transmit(): void {
    if (hasEnded) return;
    const isLinked = to !== null && (to === from || network.connected(from.number, to.number));
    if (queue.nowMs() >= endMs) end({ ok: false, error: new AgentError('timeout', 'no answer') });
    else if (!isLinked || !receiver || to.core() !== receiver)
      queue.in(1, () => end({ ok: false, error: new AgentError('unavailable', 'no link') }));
    else {
      queue.at(Math.min(endMs, queue.nowMs() + resendMs), transmit);
      if (answer !== null) sendAnswer(to, answer);
      else if (!isServed)
        send(from, to, () => {
          if (isServed || to.core() !== receiver) return;
          isServed = true;
          call.serve((outcome) => sendAnswer(to, outcome));
        });
    }
  }

  transmit();
}
