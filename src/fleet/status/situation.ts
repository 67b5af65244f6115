/** Gathers what the incidents of the status document are derived from. */

import type { Ms, PeerId } from '#base/brand.ts';
import { within } from '#base/system/deadline.ts';
import type { HealthGossip } from '#base/wire/cluster/health-record.ts';
import { isEarly, isExpired } from '#base/wire/trust/certificate.ts';
import type { CatalogQuery } from '#cluster/log/api.ts';
import { isStoring } from '#replication/plan/observed.ts';
import type { Alert } from '../monitoring/api.ts';
import { type FullStores, fullStoresAfter } from '../monitoring/rules/full-stores.ts';
import { type CopyOutlook, isDown, type Situation } from '../monitoring/rules/situation.ts';
import { currentHealthRecordOf, stalledByLeader, votingFactsOf } from './facts.ts';
import type { StatusPage } from './status-document.ts';
import type { StatusInput } from './status-page.ts';

/** The outlook reads every placement, so requests share one for this long. */
const outlookMsMax: Ms = 1000;
/** Versions pile up over hours. */
const heldBackMsMax: Ms = 5000;
/** The status must answer while the catalog hangs. */
const queryMsMax: Ms = 500;

export interface SituationDeps {
  readonly query: CatalogQuery;
  readonly monoMs: () => Ms;
  readonly wallMs: () => Ms;
  readonly repairGraceMs: () => Ms;
  readonly shortRule: () => NonNullable<Situation['shortRule']>;
  readonly copiesMin: () => number;
  readonly alerts: () => readonly Alert[];
}

type Page = Omit<StatusPage, 'incidents'>;

/** Each link once, although both of its ends may report it. */
function narrowLinksOf(
  members: readonly { readonly name: string; readonly record: HealthGossip | null }[],
  nameOf: (peer: PeerId) => string,
): string[][] {
  const pairs = members.flatMap(({ name, record }) =>
    (record?.narrow ?? []).map((peer) => [name, nameOf(peer)].sort()),
  );
  return [...new Map(pairs.map((pair) => [pair.join(), pair])).values()];
}

export function createSituationReader(
  deps: SituationDeps,
): (input: StatusInput, page: Page) => Promise<Situation> {
  let cached: { key: string; atMs: Ms; outlook: Promise<CopyOutlook | null> } | null = null;
  let full: FullStores = new Map();
  let heldBack: { atMs: Ms; names: Promise<readonly string[]> } | null = null;

  /** While the catalog does not answer, its last answer stands. */
  function heldBackNames(): Promise<readonly string[]> {
    if (heldBack === null || deps.monoMs() - heldBack.atMs >= heldBackMsMax) {
      const before = heldBack?.names ?? [];
      const asked = deps.query('names.heldBack', { wallMs: deps.wallMs() });
      const names = within(queryMsMax, 'names', asked).catch(() => before);
      heldBack = { atMs: deps.monoMs(), names };
    }
    return heldBack.names;
  }

  function outlookOf(input: StatusInput, page: Page): Promise<CopyOutlook | null> | null {
    const short = page.replication?.underReplicated ?? 0;
    const down = page.members.filter(isDown).map(({ peerId }) => peerId);
    if (down.length === 0 && short === 0 && !page.replication?.outsideRule) return null;
    const members = page.members.map(({ name }) => name);
    const running = page.members.filter((member) => !isDown(member));
    const holders = running.filter(({ role, draining }) => isStoring(role) && !draining);
    const hasRoom = (peer: PeerId): boolean =>
      currentHealthRecordOf(input, peer)?.figures?.bytes_free !== 0 &&
      !page.replication?.unknown?.some((one) => one.peerId === peer && one.cause === 'store-down');
    const takers = holders.filter(({ peerId }) => hasRoom(peerId));
    const args = {
      down,
      running: running.map(({ peerId }) => peerId),
      holders: holders.map(({ peerId }) => peerId),
    };
    async function ask(): Promise<CopyOutlook> {
      const tags = await deps.query('nodes.tags', {});
      const tagged = takers.map(({ peerId: peer, name }) => ({
        peer,
        name,
        tags: tags[peer] ?? {},
      }));
      const outlook = await deps.query('placements.outlook', { ...args, takers: tagged });
      const absent = await deps.query('placements.absent', { members });
      return { ...outlook, absentNodes: absent.nodes };
    }
    const key = JSON.stringify([args, takers.map(({ name }) => name), short]);
    if (cached?.key !== key || deps.monoMs() - cached.atMs >= outlookMsMax) {
      const answer = within(queryMsMax, 'placements', ask());
      cached = { key, atMs: deps.monoMs(), outlook: answer.catch(() => null) };
    }
    return cached.outlook;
  }

  return async (input, page) => {
    const { paused } = input;
    const { claims } = input.trust.own();
    const wallMs = deps.wallMs();
    const ageOf = (sinceMs: Ms): Ms => Math.max(0, wallMs - sinceMs);
    const voters = new Set(page.election.voters.map(({ name }) => name));
    const facts = votingFactsOf(input);
    const nameOf = (peer: PeerId): string => input.directory.nameOf(peer);
    const members = page.members.map((member) => ({
      ...member,
      isVoter: voters.has(member.name),
      canVote: facts.voters.some(({ peerId, vote }) => peerId === member.peerId && vote !== 'none'),
      record: currentHealthRecordOf(input, member.peerId),
    }));
    full = fullStoresAfter(full, { members }, deps.monoMs());
    const namesHeldBack = heldBackNames();
    return {
      self: page.node.name,
      degradedReason: page.degradedReason,
      quorum: page.election.quorum,
      failureTolerance: page.election.failureTolerance,
      members,
      fullStores: [...full.keys()],
      cuts: facts.cuts.map((cut) => cut.map(nameOf)),
      narrowLinks: narrowLinksOf(members, nameOf),
      stalledVoters: stalledByLeader(input).map(nameOf),
      clocks: {
        majorityAheadMs: input.clocks.majorityAheadMs(),
        certificateEarlyMs: isEarly(claims, wallMs) ? claims.nbf * 1000 - wallMs : null,
        certificateLateMs: isExpired(claims, wallMs) ? wallMs - claims.exp * 1000 : null,
        others: input.clocks
          .differences()
          .map(({ peer, ...rest }) => ({ name: input.directory.nameOf(peer), ...rest })),
      },
      strays: page.cluster.strays.map(({ name }) => name),
      pause: paused && { by: paused.owner, reason: paused.reason, forMs: ageOf(paused.sinceMs) },
      repairGraceMs: deps.repairGraceMs(),
      shortRule: deps.shortRule(),
      copiesMin: deps.copiesMin(),
      replication: page.replication,
      alerts: deps
        .alerts()
        .filter(({ state }) => state !== 'resolved')
        .map((alert) => ({
          ...alert,
          forMs: ageOf(Date.parse(alert.since)),
          notifies: alert.state === 'firing' && !alert.silenced,
        })),
      outlook: await outlookOf(input, page),
      namesHeldBack: await namesHeldBack,
    };
  };
}
