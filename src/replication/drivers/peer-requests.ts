/**
 * Replication's requests between nodes, both as they are sent and as they are served. A request to
 * this node itself skips the mesh.
 */

import type { CidText, Ms, PeerId } from '#base/brand.ts';
import { asAgentError } from '#base/error.ts';
import { within } from '#base/system/deadline.ts';
import {
  type Copies,
  type CopiesAnswer,
  copiesAnswerSchema,
  copiesSchema,
  decodeNodeMessage,
  encodeNodeMessage,
  type GapsAnswer,
  gapsAnswerSchema,
  gapsSchema,
  holdingsAnswerSchema,
  type Report,
  type ReportAnswer,
  reportAnswerSchema,
  reportSchema,
  type Survivors,
  type SurvivorsAnswer,
  survivorsAnswerSchema,
  survivorsSchema,
  type TakersAnswer,
  takersAnswerSchema,
} from '#base/wire/cluster/node-message.ts';
import type { ContentEngine } from '#content/api.ts';
import type { ReplicationDeps } from '../deps.ts';
import { createHoldings } from '../holdings.ts';
import type { Orders } from '../orders.ts';
import type { LeaderDriver, LeaderPorts } from './leader-driver.ts';

const reportTimeoutMs: Ms = 3000;
const askTimeoutMs: Ms = 2000;

export interface PeerRequests {
  /** Begins to answer peers. */
  serve(): void;
  report(leader: PeerId, report: Report): Promise<ReportAnswer>;
  readonly holdings: LeaderPorts['holdings'];
  /** Asks the leader; null if none answers. */
  copies(cids: readonly CidText[], how?: Omit<Copies, 'cids'>): Promise<CopiesAnswer | null>;
  /** null if no leader answers. */
  gaps(after: CidText | null): Promise<GapsAnswer | null>;
  /** null if no leader answers. */
  survivors(question: Survivors): Promise<SurvivorsAnswer | null>;
  /** null if no leader answers. */
  takers(): Promise<TakersAnswer | null>;
}

type Message = Parameters<typeof encodeNodeMessage>[0];

interface Servers {
  readonly engine: Pick<ContentEngine, 'pinsOf' | 'onPinChange'>;
  readonly orders: Orders;
  readonly leader: LeaderDriver['request'];
}

/** The answer, or `instead` if this node does not lead. */
async function ifLeading<T>(answer: Promise<T>, instead: T): Promise<T> {
  try {
    return await answer;
  } catch (thrown) {
    if (asAgentError(thrown).code === 'not-leader') return instead;
    throw thrown;
  }
}

export function createPeerRequests(
  { self, mesh, peers, leadership, replica }: ReplicationDeps['node'],
  { engine, orders, leader }: Servers,
): PeerRequests {
  const holdings = createHoldings(engine);
  const send = (to: PeerId, name: string, body: Message, timeoutMs: Ms): Promise<Uint8Array> =>
    mesh.request(to, name, encodeNodeMessage(body), { timeoutMs });

  const onReport = (from: PeerId, report: Report): Promise<ReportAnswer> =>
    ifLeading(leader('report', { from, report }), {
      leads: false,
      resend: false,
      released: [],
      summary: null,
      flapsForMs: 0,
    });

  const onCopies = (question: Copies): Promise<CopiesAnswer> =>
    ifLeading(leader('copies', question), { leads: false, gathering: false, pins: [] });

  async function askLeader<T>(ask: (to: PeerId) => Promise<T>): Promise<T | null> {
    const to = leadership.view().leader;
    return to === null ? null : ask(to).catch(() => null);
  }

  return {
    serve: () => {
      peers.serve('report', 'member', async (from, body) =>
        encodeNodeMessage(await onReport(from, decodeNodeMessage('report', reportSchema, body))),
      );
      peers.serve('order', 'leads', orders.take);
      peers.serve('copies', 'member', async (_from, body) =>
        encodeNodeMessage(await onCopies(decodeNodeMessage('copies', copiesSchema, body))),
      );
      peers.serve('gaps', 'member', async (_from, body) =>
        encodeNodeMessage(await leader('gaps', decodeNodeMessage('gaps', gapsSchema, body))),
      );
      peers.serve('survivors', 'member', async (_from, body) => {
        const question = decodeNodeMessage('survivors', survivorsSchema, body);
        return encodeNodeMessage(await leader('survivors', question));
      });
      peers.serve('takers', 'member', async () => encodeNodeMessage(await leader('takers', null)));
      peers.serve('holdings', 'member', async (_from, body) => {
        const { cids, waitMs } = decodeNodeMessage('holdings', copiesSchema, body);
        // A client may be waiting, and this node stores a copy only once it has applied the pin.
        const pins = await replica.storage.hurriedFor(holdings(cids, waitMs));
        return encodeNodeMessage({ pins });
      });
    },
    report: async (to, report) => {
      if (to === self) return onReport(self, report);
      const answer = await send(to, 'report', report, reportTimeoutMs);
      return decodeNodeMessage('report answer', reportAnswerSchema, answer);
    },
    holdings: async ({ to, cids, timeoutMs, waitMs = 0 }) => {
      if (to === self) return within(timeoutMs, 'holdings', holdings(cids, waitMs));
      const answer = await send(to, 'holdings', { cids: [...cids], waitMs }, timeoutMs);
      return decodeNodeMessage('holdings answer', holdingsAnswerSchema, answer).pins;
    },
    copies: (cids, how = {}) =>
      askLeader(async (to) => {
        const question = { ...how, cids: [...cids] };
        if (to === self) return onCopies(question);
        const answer = await send(to, 'copies', question, askTimeoutMs);
        return decodeNodeMessage('copies answer', copiesAnswerSchema, answer);
      }),
    takers: () =>
      askLeader(async (to) => {
        if (to === self) return leader('takers', null);
        const answer = await mesh.request(to, 'takers', new Uint8Array(), {
          timeoutMs: askTimeoutMs,
        });
        return decodeNodeMessage('takers answer', takersAnswerSchema, answer);
      }),
    survivors: (question) =>
      askLeader(async (to) => {
        if (to === self) return leader('survivors', question);
        const answer = await send(to, 'survivors', question, askTimeoutMs + question.waitMs);
        return decodeNodeMessage('survivors answer', survivorsAnswerSchema, answer);
      }),
    gaps: (after) =>
      askLeader(async (to) => {
        if (to === self) return leader('gaps', { after });
        const answer = await send(to, 'gaps', { after }, askTimeoutMs);
        return decodeNodeMessage('gaps answer', gapsAnswerSchema, answer);
      }),
  };
}
