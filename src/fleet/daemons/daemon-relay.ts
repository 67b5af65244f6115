/**
 * Sends an operator's requests to the daemons of another member over the mesh, and serves them.
 *
 * The node that runs the daemon decides by the sender's certificate, since a sender can claim any
 * caller: only a master may change anything, and a leecher may not even read. The caller's token is
 * never sent, because the other node could use it.
 */

import type { z } from 'zod';
import type { Ms, PeerId } from '#base/brand.ts';
import { AgentError, asAgentError } from '#base/error.ts';
import { Daemon, DaemonList, DaemonLogs } from '#base/wire/answers/daemons.ts';
import type { Certificate } from '#base/wire/cluster/member.ts';
import { decodeNodeMessage, encodeNodeMessage } from '#base/wire/cluster/node-message.ts';
import { encode } from '#base/wire/encoding/cbor.ts';
import {
  type DaemonRequest,
  daemonRequestSchema,
  type RenewalOrder,
} from '#base/wire/fleet/daemon-message.ts';
import { covers } from '#base/wire/trust/api-token.ts';
import type { AuditLog } from '#cluster/access/api.ts';
import { startingError } from '#cluster/membership/peer-service.ts';
import type { Node } from '#cluster/node/node.ts';
import { unknownMember } from '#cluster/replica/unknown-member.ts';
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

export interface RelayNode {
  readonly self: PeerId;
  readonly mesh: Pick<Node['mesh'], 'request'>;
  readonly peers: Pick<Node['peers'], 'serve'>;
  readonly directory: Pick<Node['directory'], 'byName' | 'infoOf' | 'configuration'>;
  readonly trust: Pick<Node['trust'], 'judge'>;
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

function checkRight(sender: Certificate | null, request: DaemonRequest): Certificate {
  if (sender === null)
    throw new AgentError('forbidden', "only a member can reach a node's daemons");
  const { name, role } = sender;
  if (isChange(request) && role !== 'master')
    throw new AgentError(
      'forbidden',
      `only a master can control the daemons of another node, and ${name} is a ${role}; ` +
        'ask a master, or that node itself',
    );
  if (isChange(request) && !covers(request.caller.scope, 'admin'))
    throw new AgentError('forbidden', 'controlling a daemon needs the scope admin');
  if (role === 'leecher')
    throw new AgentError(
      'forbidden',
      `${name} is a leecher and can't read the daemons of another node; ask a master or worker`,
    );
  return sender;
}

/** Says which member failed, and whether a change may have been made. */
function relayError(thrown: unknown, member: string, request: DaemonRequest): AgentError {
  const { code, message } = asAgentError(thrown);
  if (code === 'not-built') return startingError(member);
  if (code !== 'timeout' && code !== 'unavailable')
    return new AgentError(code, `${member}: ${message}`);
  const silent = `${member} does not answer${code === 'timeout' ? ` (${message})` : ''}`;
  return isChange(request)
    ? new AgentError('outcome-unknown', `${silent}; check the daemon's state once it does`)
    : new AgentError('unavailable', silent);
}

export function startDaemonRelay(
  { self, mesh, peers, directory, trust }: RelayNode,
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

  peers.serve('daemons', 'member', async (from, body) => {
    const request = decodeNodeMessage('daemon request', daemonRequestSchema, body);
    const sender = checkRight(trust.judge(from).certificate, request);
    if (!isChange(request)) return encode(await carryOutHere(request));
    try {
      const answer = await carryOutHere(request);
      record(request, sender.name, 200);
      return encode(answer);
    } catch (thrown) {
      record(request, sender.name, asAgentError(thrown).code === 'internal' ? 500 : 409);
      throw thrown;
    }
  });

  return async (member, request) => {
    if (member === undefined) return carryOutHere(request);
    const peer = directory.byName(member)?.peerId;
    if (peer === undefined) throw unknownMember(member, directory.configuration().members);
    if (peer === self) return carryOutHere(request);
    const how = { timeoutMs: transitMs + waitMsOf(request) };
    try {
      const body = await mesh.request(peer, 'daemons', encodeNodeMessage(request), how);
      return decodeNodeMessage<unknown>(
        'answer',
        answerSchemas[request.type],
        body,
      ) as DaemonAnswer;
    } catch (thrown) {
      throw relayError(thrown, member, request);
    }
  };
}
