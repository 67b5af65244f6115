/** A member's end of circuits (circuits.ts): it asks hubs for one, and answers their calls. */
import { atMost } from '#base/system/deadline.ts';
import { circuitMsMax, enterCircuit } from './circuits.ts';
import { frameTypes, type HubCall } from './frames.ts';
import type { Secured } from './handshake.ts';
import type { Link } from './link.ts';

/** A member that is down makes every dial ask this many hubs. */
const hubsMax = 3;
/** A hub that has not answered by then is passed over. */
const answerMsMax = 1500;
const legsMax = 32;

export interface CircuitCallerDeps {
  /** The links that this host has dialled, to releases that know circuits. */
  readonly hubs: () => Link[];
  /** The links of other members, which have dialled this host. Each try ends with one of them. */
  readonly untriedHubs: () => Link[];
  readonly admits: (peer: string) => boolean;
  readonly dialLeg: (
    hub: string,
    timeoutMs: number,
    use: (leg: Secured) => Promise<void>,
  ) => Promise<void>;
  readonly onJoined: (secured: Secured, hub: string) => void;
}

export interface CircuitCaller {
  /** Resolves to whether a circuit to the peer has come about. */
  reach(peer: string): Promise<boolean>;
  called(hub: string, call: HubCall): void;
  unmet(hub: string, peer: string): void;
  stop(): void;
}

/** The hub's answer: null if it can't, or else whether this host's leg succeeds. */
type Answer = { readonly isJoined: Promise<boolean> } | null;

export function createCircuitCaller(deps: CircuitCallerDeps): CircuitCaller {
  const asked = new Map<string, (answer: Answer) => void>();
  let legs = 0;
  let turn = 0;
  let isStopped = false;

  async function meet(hub: Link, peer: string): Promise<boolean> {
    const key = `${hub.peer} ${peer}`;
    const answer = Promise.withResolvers<Answer>();
    asked.set(key, answer.resolve);
    hub.signal(frameTypes.meet, Buffer.from(peer));
    await atMost(answerMsMax, answer.promise);
    asked.delete(key);
    answer.resolve(null);
    return (await answer.promise)?.isJoined ?? false;
  }

  async function enter(hub: string, call: HubCall): Promise<boolean> {
    if (isStopped || legs >= legsMax || !deps.admits(call.peer)) return false;
    legs += 1;
    try {
      await deps.dialLeg(hub, circuitMsMax, async ({ socket }) => {
        await enterCircuit(socket, call);
        deps.onJoined({ socket, peer: call.peer, flags: call.flags }, hub);
      });
      return true;
    } catch {
      // The member that asked tries the next hub, and reports its own dial's error.
      return false;
    } finally {
      legs -= 1;
    }
  }

  function inTurn(hubs: readonly Link[], count: number): Link[] {
    const first = turn % Math.max(1, hubs.length);
    return [...hubs.slice(first), ...hubs.slice(0, first)].slice(0, count);
  }

  return {
    reach: async (peer) => {
      // Each try begins with another hub, which spreads the load and reaches all of them in time.
      turn += 1;
      for (const hub of [...inTurn(deps.hubs(), hubsMax), ...inTurn(deps.untriedHubs(), 1)])
        if (!isStopped && (await meet(hub, peer))) return true;
      return false;
    },
    called: (hub, call) => {
      const isJoined = enter(hub, call);
      asked.get(`${hub} ${call.peer}`)?.({ isJoined });
    },
    unmet: (hub, peer) => asked.get(`${hub} ${peer}`)?.(null),
    stop: () => {
      isStopped = true;
      for (const answer of asked.values()) answer(null);
    },
  };
}
