/**
 * Asks any member for its own status, events, history and audit log, and answers such questions.
 * A node whose store has failed asks in the same way for the current row of a lock.
 */

import type { Ms, PeerId } from '#base/brand.ts';
import { decodeNodeMessage } from '#base/wire/cluster/node-message.ts';
import { encode } from '#base/wire/encoding/cbor.ts';
import {
  decodeMemberAnswer,
  type MemberQuestion,
  memberQuestionRequest,
  memberQuestionSchema,
} from '#base/wire/fleet/member-question.ts';
import type { AuditEntry, AuditLog } from '#cluster/access/api.ts';
import type { Node } from '#cluster/node/node.ts';
import { checkSender, type RelayNode, relay } from '#cluster/node/relay.ts';
import { readLock } from '../locks/rows.ts';
import type { LockRow } from '../locks/rules/changes.ts';
import type { Monitoring, Point } from '../monitoring/api.ts';
import { type EventPage, type EventPageDeps, readEventPage } from './event-page.ts';
import type { StatusPage } from './status-document.ts';

const timeoutMs: Ms = 5000;
/** A longer page is cut, and the asker fetches the rest. Heartbeats share the connection. */
const pageBytesMax = 256 * 1024;

interface Answers {
  readonly status: StatusPage;
  readonly events: EventPage;
  readonly audit: { readonly entries: readonly AuditEntry[]; readonly next: number };
  readonly history: { readonly points: readonly Point[] };
  readonly lock: { readonly row: LockRow | null };
}
type Answer = Answers[keyof Answers] & { readonly isCut?: boolean };

/** `member` is a name, by default this node's own. */
export type AskMember = <Question extends MemberQuestion>(
  member: string | undefined,
  question: Question,
) => Promise<Answers[Question['type']]>;

export interface MemberRelayDeps extends EventPageDeps {
  /** Throws `unavailable` before the node has joined. */
  readonly node: () => RelayNode & Pick<Node, 'replica' | 'stores'>;
  readonly audit: Pick<AuditLog, 'list'>;
  readonly history: Monitoring['history'];
}

export interface MemberRelay {
  readonly ask: AskMember;
  /** Begins to answer the other members. */
  serve(): void;
}

/** The first items that fit into a page, and at least one. */
function firstFitting<Item>(items: readonly Item[]): readonly Item[] {
  let bytes = 0;
  const end = items.findIndex((item) => {
    bytes += JSON.stringify(item).length;
    return bytes > pageBytesMax;
  });
  return end < 0 ? items : items.slice(0, Math.max(1, end));
}

function cutToPage(answer: Answer): object {
  if (!('next' in answer)) return answer;
  const [field, all] = 'events' in answer ? ['events', answer.events] : ['entries', answer.entries];
  const items = firstFitting<{ readonly seq: number }>(all);
  if (items.length === all.length) return answer;
  return { ...answer, [field]: items, next: items.at(-1)?.seq, isCut: true };
}

/** Whether a loopback URL leads to the right member depends on the machine of the reader. */
function withUrlsOf(own: StatusPage, page: StatusPage): StatusPage {
  const urls = new Map(own.members.map(({ peerId, statusUrl }) => [peerId, statusUrl]));
  const withUrl = <Row extends { peerId: string }>(row: Row): Row => ({
    ...row,
    statusUrl: urls.get(row.peerId) ?? null,
  });
  const { election, members } = page;
  const leader = election.leader && withUrl(election.leader);
  return { ...page, election: { ...election, leader }, members: members.map(withUrl) };
}

export function createMemberRelay(deps: MemberRelayDeps): MemberRelay {
  async function answerHere(question: MemberQuestion): Promise<Answer> {
    switch (question.type) {
      case 'status':
        return deps.status();
      case 'events':
        return readEventPage(deps, question);
      case 'audit': {
        const entries = await deps.audit.list(question.after, question.limit);
        return { entries, next: entries.at(-1)?.seq ?? question.after };
      }
      case 'history': {
        const { type: _, ...query } = question;
        return { points: await deps.history({ ...query, node: null }) };
      }
      case 'lock': {
        const { replica, stores } = deps.node();
        await replica.read(timeoutMs);
        return { row: await readLock(stores.catalog, question.name) };
      }
    }
  }

  /** Fetches the rest of a page that was cut. */
  async function askPeer(peer: PeerId, question: MemberQuestion): Promise<Answer> {
    const body = encode(question);
    const bytes = await deps.node().mesh.request(peer, memberQuestionRequest, body, { timeoutMs });
    const { isCut, ...answer } = decodeMemberAnswer(question.type, bytes) as Answer;
    if (!isCut || !('next' in answer) || !('limit' in question)) return answer;
    const count = ('events' in answer ? answer.events : answer.entries).length;
    if (count === 0 || count >= question.limit) return answer;
    const further = { after: answer.next, limit: question.limit - count, last: null };
    const rest = await askPeer(peer, { ...question, ...further });
    if ('entries' in answer && 'entries' in rest)
      return { entries: [...answer.entries, ...rest.entries], next: rest.next };
    if (!('events' in answer && 'events' in rest)) return answer;
    const names = { ...answer.names, ...rest.names };
    return { ...answer, events: [...answer.events, ...rest.events], names, next: rest.next };
  }

  async function ask(member: string | undefined, question: MemberQuestion): Promise<Answer> {
    if (member === undefined) return answerHere(question);
    return relay(deps.node(), member, {
      here: () => answerHere(question),
      there: async (peer) => {
        const answer = await askPeer(peer, question);
        if (question.type !== 'status') return answer;
        return withUrlsOf(await deps.status(), answer as StatusPage);
      },
    });
  }

  return {
    ask: ask as AskMember,
    serve() {
      const node = deps.node();
      node.peers.serve(memberQuestionRequest, 'member', async (from, body) => {
        const question = decodeNodeMessage('question', memberQuestionSchema, body);
        checkSender(node, from, question.type === 'audit' ? 'read the audit log' : null);
        return Buffer.from(JSON.stringify(cutToPage(await answerHere(question))));
      });
    },
  };
}
