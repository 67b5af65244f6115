/**
 * Takes this node's turn to update: the stop reservation, and then the turn in the cluster's
 * record. The record's turn also orders nodes whose stop is never safe, and it outlasts the
 * reservation if a release takes its node down for good.
 */
import type { Ms, PeerId } from '#base/brand.ts';
import { asAgentError } from '#base/error.ts';
import { stopTurnMsMax } from '#base/wire/fleet/operation-command.ts';
import type { Node } from '#cluster/node/node.ts';
import type { Operations, Reason } from '../api.ts';
import type { UpdateRequest } from './api.ts';
import { type Asker, objection, objectionToFollower } from './cluster-record.ts';
import type { RecordStore } from './record-store.ts';

export interface TurnDeps {
  readonly node: Pick<Node, 'self' | 'directory' | 'certificate'>;
  readonly operations: Pick<Operations, 'safeToStop' | 'stay' | 'paused'>;
  readonly wallMs: () => Ms;
  readonly isAlive: (peer: PeerId) => boolean;
}

/** Reasons against a stop that an operator who accepts downtime has overruled. */
const downtime = ['quorum', 'no-heir', 'pins', 'rehashing'];

export function createTurn(deps: TurnDeps, store: RecordStore) {
  const { node, operations } = deps;
  const { directory } = node;

  const askerOf = (release: string): Asker => ({
    name: node.certificate().name,
    release,
    wallMs: deps.wallMs(),
    isMember: (name) => directory.byName(name) !== null,
  });

  const behind = (release: string): string[] =>
    directory
      .configuration()
      .members.filter(({ votes, peerId }) => votes && deps.isAlive(peerId))
      .filter(({ peerId }) => directory.infoOf(peerId).release !== release)
      .map(({ name }) => name);

  async function recorded({ release, force }: UpdateRequest): Promise<Reason | null> {
    const record = await store.latest();
    const asker = askerOf(release);
    const found = objection(record, asker);
    if (found !== null || force) return found;
    const pause = await operations.paused();
    if (pause !== null) return { code: 'paused', detail: `${pause.by} has paused the cluster` };
    return node.certificate().votes ? null : objectionToFollower(record, asker, behind(release));
  }

  function unexcused(reasons: readonly Reason[], request: UpdateRequest): readonly Reason[] {
    const { voters } = directory.configuration();
    const isSmall = voters.length <= 2 && voters.includes(node.self);
    if (!isSmall && !request.force) return reasons;
    const others = reasons.filter(({ code }) => !downtime.includes(code));
    if (request.force || request.allowDowntime || voters.length === 1) return others;
    const detail = 'with two voters, the cluster accepts no writes while one of them restarts';
    return [{ code: 'two-voters', detail }];
  }

  const safeToStop = (reserveMs: Ms | null, { force, allowDowntime }: UpdateRequest) =>
    operations.safeToStop(reserveMs, { part: 'agent', allowDowntime: force || allowDowntime });

  /** The reasons against an update now. Reserves nothing. */
  async function check(request: UpdateRequest): Promise<readonly Reason[]> {
    const found = await recorded(request);
    if (found !== null) return [found];
    return unexcused((await safeToStop(null, request)).reasons, request);
  }

  /** Takes the turn for `forMs`, or returns the reasons against it. */
  async function take(request: UpdateRequest, forMs: Ms): Promise<readonly Reason[]> {
    const { reserved, reasons } = await safeToStop(stopTurnMsMax, request);
    let against = unexcused(reasons, request);
    if (against.length > 0 || !node.certificate().votes) return against;
    try {
      await store.change((record) => {
        const asker = askerOf(request.release);
        const found = objection(record, asker);
        against = found === null ? [] : [found];
        const untilMs = asker.wallMs + stopTurnMsMax + forMs;
        const turn = { node: asker.name, release: asker.release, untilMs };
        return found === null ? { ...record, turn } : record;
      });
    } catch (thrown) {
      const { code, message } = asAgentError(thrown);
      against = [{ code, detail: message }];
    }
    if (against.length > 0 && reserved) await operations.stay();
    return against;
  }

  return { check, take };
}
