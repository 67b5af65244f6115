/** Sends an operator's requests to the daemons of another member, and serves them. */

import type { z } from 'zod';
import type { Ms, PeerId } from '#base/brand.ts';
import { AgentError, asAgentError } from '#base/error.ts';
import { Daemon, DaemonList, DaemonLogs } from '#base/wire/answers/daemons.ts';
import { decodeNodeMessage, encodeNodeMessage } from '#base/wire/cluster/node-message.ts';
import { encode } from '#base/wire/encoding/cbor.ts';
import {
  type DaemonRequest,
  daemonRequestSchema,
  type RenewalOrder,
} from '#base/wire/fleet/daemon-message.ts';
import { covers } from '#base/wire/trust/api-token.ts';
import type { AuditLog } from '#cluster/access/api.ts';
import { checkSender, type RelayNode, relay } from '#cluster/node/relay.ts';
import type { Daemons } from '#daemons/local-daemons.ts';
import { carryOut, type DaemonAnswer } from '#daemons/requests.ts';
import { actInTurn } from '../restarts/daemon-turn.ts';
import type { Restarts } from '../restarts/restarts.ts';

/** The time that the mesh may add to a request's own timeout. */
const transitMs: Ms = 5000;

const answerSchemas: Readonly<Record<DaemonRequest['type'], z.ZodType>> = {
  list: DaemonList,
  status: Daemon,
  logs: DaemonLogs,
  heal: Daemon,
  act: Daemon,
  renew: Daemon,
};

type Change = Extract<DaemonRequest, { type: 'heal' | 'act' | 'renew' }>;

const isChange = (request: DaemonRequest): request is Change =>
  request.type === 'heal' || request.type === 'act' || request.type === 'renew';

function waitMsOf(request: DaemonRequest): Ms {
  // Before it begins, a renewal asks other members whether they serve.
  if (request.type === 'renew') return 30_000;
  return request.type === 'act' || request.type === 'status' ? (request.timeoutMs ?? 0) : 0;
}

interface FleetWork {
  readonly restarts: Pick<Restarts, 'inTurn' | 'isBack'>;
  renew(order: RenewalOrder): Promise<void>;
}

/** `member` is a name, by default this node's own. */
export type AskDaemons = (
  member: string | undefined,
  request: DaemonRequest,
) => Promise<DaemonAnswer>;

export function startDaemonRelay(
  node: RelayNode,
  daemons: Pick<Daemons, 'views' | 'one'>,
  audit: Pick<AuditLog, 'record'>,
  { restarts, renew }: FleetWork,
): AskDaemons {
  async function carryOutHere(request: DaemonRequest): Promise<DaemonAnswer> {
    if (request.type === 'act' && request.inTurn) return actInTurn(daemons, request, restarts);
    if (request.type !== 'renew') return carryOut(daemons, request);
    if (request.daemon !== 'lotus')
      throw new AgentError('bad-request', 'only the daemon lotus can be renewed');
    await renew(request.order);
    return daemons.one(request.daemon).view();
  }

  /** The entry reads like that of the same request to this node's own port. */
  function record(change: Change, via: string, status: number): void {
    const path = `/v1/daemons/${encodeURIComponent(change.daemon)}`;
    const request =
      change.type === 'heal'
        ? { method: 'PUT', path }
        : { method: 'POST', path: `${path}/${change.type === 'act' ? change.action : 'renew'}` };
    audit.record({ ...request, token: change.caller, subjects: [], status, address: null, via });
  }

  node.peers.serve('daemons', 'member', async (from, body) => {
    const request = decodeNodeMessage('daemon request', daemonRequestSchema, body);
    const sender = checkSender(node, from, isChange(request) ? 'control the daemons' : null);
    if (!isChange(request)) return encode(await carryOutHere(request));
    if (!covers(request.caller.scope, 'admin'))
      throw new AgentError('forbidden', 'controlling a daemon needs the scope admin');
    try {
      const answer = await carryOutHere(request);
      record(request, sender.name, 200);
      return encode(answer);
    } catch (thrown) {
      record(request, sender.name, asAgentError(thrown).code === 'internal' ? 500 : 409);
      throw thrown;
    }
  });

  async function askPeer(peer: PeerId, request: DaemonRequest): Promise<DaemonAnswer> {
    const how = { timeoutMs: transitMs + waitMsOf(request) };
    const body = await node.mesh.request(peer, 'daemons', encodeNodeMessage(request), how);
    return decodeNodeMessage<unknown>('answer', answerSchemas[request.type], body) as DaemonAnswer;
  }

  return (member, request) =>
    member === undefined
      ? carryOutHere(request)
      : relay(node, member, {
          here: () => carryOutHere(request),
          there: (peer) => askPeer(peer, request),
          ifSilent: isChange(request) ? "check the daemon's state once it does" : undefined,
        });
}
