/** Passes the queries of a node with `index.serve: false` to a member that serves search. */
import type { Ms, PeerId } from '#base/brand.ts';
import { AgentError, asAgentError, type ErrorCode, errorText } from '#base/error.ts';
import { decodeNodeMessage } from '#base/wire/cluster/node-message.ts';
import { encode as encodeCbor } from '#base/wire/encoding/cbor.ts';
import {
  type SearchAnswer,
  type SearchQuestion,
  searchAnswerSchema,
  searchQuestionSchema,
} from '#base/wire/search/search-message.ts';
import { callBodyBytesMax } from '#cluster/mesh/caller.ts';
import type { Answer, ReadOptions, SearchApi } from './api.ts';

export type PassedQueries = Pick<SearchApi, SearchQuestion['name']>;

export interface PassedQueriesDeps {
  /** The other members that are up and may serve search. */
  readonly candidates: () => readonly { readonly peerId: PeerId; readonly name: string }[];
  readonly request: (peer: PeerId, body: Uint8Array, timeoutMs: Ms) => Promise<Uint8Array>;
}

/** The asked node has the query's own timeout, and its answer needs time to arrive. */
const transferMs: Ms = 2000;
/** Any node would answer the same. */
const finalCodes: ReadonlySet<string> = new Set<ErrorCode>([
  'bad-request',
  'not-found',
  'too-large',
]);
const causesShown = 3;

/** Leaves out the fields that are undefined. */
const encode = (message: object): Uint8Array => encodeCbor(JSON.parse(JSON.stringify(message)));

export async function answerPassed(queries: PassedQueries, body: Uint8Array): Promise<Uint8Array> {
  try {
    const question = decodeNodeMessage('search question', searchQuestionSchema, body);
    const answer = encode({
      answer: await queries[question.name](question.query as never, question),
    });
    if (answer.length <= callBodyBytesMax) return answer;
    const most = `${Math.round(callBodyBytesMax / 2 ** 20)} MiB`;
    throw new AgentError('too-large', `an answer that is passed on takes ${most}; ask for less`);
  } catch (thrown) {
    const { code, message } = asAgentError(thrown);
    return encode({ error: { code, message } } satisfies SearchAnswer);
  }
}

export function createPassedQueries({ candidates, request }: PassedQueriesDeps): PassedQueries {
  /** The node that answered last is asked first, since its index is open and caught up. */
  let preferred: PeerId | null = null;

  async function pass<T>(
    name: SearchQuestion['name'],
    query: object,
    { consistency = 'local', timeoutMs }: ReadOptions,
  ): Promise<Answer<T>> {
    const endMs = performance.now() + timeoutMs;
    const rank = (peer: PeerId): number => Number(peer !== preferred);
    const causes: string[] = [];
    for (const member of candidates().toSorted((a, b) => rank(a.peerId) - rank(b.peerId))) {
      const leftMs = endMs - performance.now();
      if (leftMs <= 0) break;
      const body = encode({ name, query, consistency, timeoutMs: leftMs });
      const reply: SearchAnswer = await request(member.peerId, body, leftMs + transferMs)
        .then((bytes) => decodeNodeMessage('search answer', searchAnswerSchema, bytes))
        .catch((thrown) => ({ error: { code: 'unavailable', message: errorText(thrown) } }));
      if (reply.answer !== undefined) {
        preferred = member.peerId;
        return reply.answer as Answer<T>;
      }
      const { code, message } = reply.error as { code: ErrorCode; message: string };
      if (finalCodes.has(code)) throw new AgentError(code, message);
      causes.push(`${member.name}: ${message}`);
    }
    const why = causes.slice(0, causesShown).join('; ') || 'no other member is up';
    throw new AgentError(
      'unavailable',
      `index.serve is false here, and no member that serves search answered (${why})`,
    );
  }

  return {
    files: (query, options) => pass('files', query, options),
    text: (query, options) => pass('text', query, options),
    vectors: (query, options) => pass('vectors', query, options),
    neighbors: (query, options) => pass('neighbors', query, options),
    path: (query, options) => pass('path', query, options),
  };
}
