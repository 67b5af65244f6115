/**
 * Has one member send a notification: this node itself, or another one at the leader's request. A
 * receiver's URL and secrets so stay with the members whose files have them.
 */
import { AgentError, errorText, systemCode } from '#base/error.ts';
import { withDeadline } from '#base/system/deadline.ts';
import { decodeNodeMessage } from '#base/wire/cluster/node-message.ts';
import { encode as encodeCbor } from '#base/wire/encoding/cbor.ts';
import {
  type AlertRelay,
  alertRelayAnswerSchema,
  alertRelaySchema,
} from '#base/wire/fleet/alert-message.ts';
import type { ReceiverConfig } from '#cluster/config/monitoring-schema.ts';
import type { Node } from '#cluster/node/node.ts';
import type { Notification } from './message.ts';
import { announcedOf, deliveryMsMax } from './receivers.ts';
import type { Refusal } from './refusal.ts';

const request = 'send-alerts';

export interface RelayDeps {
  readonly node: Pick<Node, 'directory' | 'mesh' | 'peers' | 'leadership'>;
  readonly self: string;
  readonly cluster: string;
  readonly receivers: readonly ReceiverConfig[];
  readonly send: (
    to: ReceiverConfig,
    what: Notification,
    signal: AbortSignal,
  ) => Promise<Refusal[]>;
}

/** Returns the recipients of a mail that did not get it, if others did. */
export type SendThrough = (
  sender: string,
  what: AlertRelay,
  signal: AbortSignal,
) => Promise<Refusal[]>;

export function startRelay({ node, self, cluster, ...deps }: RelayDeps): SendThrough {
  const own = new Map(deps.receivers.map((config) => [announcedOf(config).id, config]));

  function receiverOf({ id, only }: AlertRelay): ReceiverConfig {
    const config = own.get(id);
    if (config === undefined) throw new AgentError('not-found', `${self} has no such receiver`);
    return only === null ? config : { ...config, to: config.to?.filter((to) => only.includes(to)) };
  }

  const sendHere = async (what: AlertRelay, signal: AbortSignal): Promise<Refusal[]> =>
    deps.send(receiverOf(what), { alerts: what.alerts, cluster, sender: self }, signal);

  node.peers.serve(request, 'leads', async (from, body) => {
    if (from !== node.leadership.view().leader)
      throw new AgentError('forbidden', `${self} sends alerts only for its leader`);
    const what = decodeNodeMessage(request, alertRelaySchema, body);
    const msMax = deliveryMsMax(receiverOf(what).type);
    const sending = withDeadline(msMax, 'the receiver', (signal) => sendHere(what, signal));
    const refusals = await sending.catch((cause: unknown) => {
      throw new AgentError('unavailable', errorText(cause) || `${systemCode(cause)}`, { cause });
    });
    return encodeCbor({ refusals });
  });

  return async (sender, what, signal) => {
    if (sender === self) return sendHere(what, signal);
    const member = node.directory.byName(sender);
    if (member === null) throw new AgentError('not-found', `${sender} is no member`);
    const how = { timeoutMs: deliveryMsMax('email'), signal };
    const answer = await node.mesh.request(member.peerId, request, encodeCbor(what), how);
    return decodeNodeMessage(request, alertRelayAnswerSchema, answer).refusals;
  };
}
