/** Has the nodes re-hash, retry, collect or measure now. Each node's result stands alone. */

import type { PeerId } from '#base/brand.ts';
import { AgentError, asAgentError, type ErrorCode } from '#base/error.ts';
import type { Certificate } from '#base/wire/cluster/member.ts';
import type { Tagged } from '#base/wire/files/pin-rule.ts';
import type { UpkeepAnswers, UpkeepRequest } from '#base/wire/replication/upkeep-message.ts';
import { isStoring } from '#replication/plan/observed.ts';
import { localRead, type PinDeps } from './api.ts';
import { type Damage, damageOf } from './damage.ts';
import { existingPinRecord } from './listing.ts';
import { followingName } from './references.ts';

type NodeResult<Type extends UpkeepRequest['type']> =
  | ({ node: string; ok: true } & UpkeepAnswers[Type])
  | { node: string; ok: false; code: ErrorCode; detail: string };

type Member = Certificate & Tagged;

const storingMembers = async (deps: PinDeps): Promise<Member[]> =>
  (await deps.stores().taggedMembers()).filter(({ role }) => isStoring(role));

async function peerNamed(deps: PinDeps, name: string): Promise<PeerId> {
  const members = await storingMembers(deps);
  const member = members.find((one) => one.name === name);
  if (member !== undefined) return member.peerId;
  const known = members.map((one) => one.name).sort();
  throw new AgentError('not-found', `no node named ${name} holds copies; ${known.join(', ')} do`);
}

/** Asks the storing members among `peers`, or all of them. */
async function askAll<Request extends UpkeepRequest>(
  deps: PinDeps,
  peers: readonly PeerId[] | null,
  request: Request,
): Promise<NodeResult<Request['type']>[]> {
  const members = (await storingMembers(deps)).filter(
    ({ peerId }) => peers?.includes(peerId) ?? true,
  );
  async function ask({ name: node, peerId }: Certificate): Promise<NodeResult<Request['type']>> {
    try {
      return { node, ok: true, ...(await deps.stores().upkeep(peerId, request)) };
    } catch (thrown) {
      const { code, message } = asAgentError(thrown);
      return { node, ok: false, code, detail: message.replaceAll(peerId, node) };
    }
  }
  return Promise.all(members.sort((a, b) => (a.name < b.name ? -1 : 1)).map(ask));
}

/** A slow holder of a busy name skips states. It is asked until it has the one that is current. */
async function verifyOn(
  deps: PinDeps,
  peer: PeerId,
  text: string,
): Promise<NodeResult<'verify'>[]> {
  const ask = (cid: string) => askAll(deps, [peer], { type: 'verify', cid });
  const hasMissed = (results: NodeResult<'verify'>[]): boolean =>
    results.some((one) => !one.ok && one.code === 'not-found');
  return (await followingName(deps, text, ask, { hasMissed })).result;
}

/** Has every holder read and hash its copy. */
export async function verifyPin(
  deps: PinDeps,
  text: string,
): Promise<{ cid: string; nodes: NodeResult<'verify'>[]; damage?: Damage }> {
  const { cid, allocation } = await existingPinRecord(deps, text);
  const results = await Promise.all(allocation.peers.map((peer) => verifyOn(deps, peer, text)));
  const nodes = results.flat().sort((a, b) => (a.node < b.node ? -1 : 1));
  const damage = nodes.some(({ ok }) => ok) ? null : await damageOf(deps, text);
  return { cid, nodes, ...(damage && { damage }) };
}

/** Has failed copies tried again: those of one pin or of all, on one node or on all. */
export async function retryPins(
  deps: PinDeps,
  { cid, peer }: { readonly cid?: string | undefined; readonly peer?: PeerId | undefined },
): Promise<NodeResult<'retry'>[]> {
  const pin = cid === undefined ? null : await existingPinRecord(deps, cid);
  const peers = peer === undefined ? (pin?.allocation.peers ?? null) : [peer];
  return askAll(deps, peers, { type: 'retry', cid: pin?.cid ?? null });
}

/** The node's running pass, or else its last one. With `begins`, a pass starts now. */
export const scrubNode = async (
  deps: PinDeps,
  name: string,
  begins: boolean,
): Promise<UpkeepAnswers['scrub']> =>
  deps.stores().upkeep(await peerNamed(deps, name), { type: 'scrub', begins });

export async function collectOnNodes(
  deps: PinDeps,
  { node, inUsersKubo }: { readonly node?: string | undefined; readonly inUsersKubo: boolean },
): Promise<NodeResult<'collect'>[]> {
  const peers = node === undefined ? null : [await peerNamed(deps, node)];
  return askAll(deps, peers, { type: 'collect', inUsersKubo });
}

/** What each storing member holds. `usage` is null for one that does not answer. */
export async function usageOfStores(
  deps: PinDeps,
): Promise<(Member & { pins: number; usage: UpkeepAnswers['usage'] | null })[]> {
  const members = await storingMembers(deps);
  const { value: pins } = await deps.query('allocations.counts', {}, localRead);
  const ask = (peer: PeerId) => deps.stores().upkeep(peer, { type: 'usage' });
  return Promise.all(
    members.map(async (member) => {
      const usage = await ask(member.peerId).catch(() => null);
      return { ...member, pins: pins[member.peerId] ?? 0, usage };
    }),
  );
}
