/** The limits of anonymous visitors. The public gateway and the S3 port share them. */
import type { Socket } from 'node:net';
import type { GatewayConfig } from '#cluster/config/gateway-schema.ts';
import {
  type AdmitReader,
  apiBudget,
  createReaders,
  type ReadBudget,
  readersOf,
} from '../../server/readers.ts';
import type { Exchange } from '../../server/route.ts';
import { type BlockPace, createBlockPace } from './block-pace.ts';
import { limitConnections } from './visitor-connections.ts';
import { createTurns } from './visitor-turns.ts';
import { visitorOf } from './visitors.ts';

const budgetOf = (agent: object): ReadBudget => ({
  ...apiBudget,
  readersMax: 1024,
  yieldsTo: { readers: readersOf(agent), bytesMin: 16 * 1024 * 1024 },
  clientOf: ({ request }) => visitorOf(request.ip ?? ''),
});

type VisitorConfig = Pick<GatewayConfig, 'proxies' | 'requestsPerVisitor'>;

export interface VisitorLimits {
  /** Ends a connection beyond its visitor's limit. */
  readonly countConnection: (socket: Socket) => void;
  /** Calls `start` at the request's turn, which lasts as long as its response. Throws 429. */
  readonly takeTurn: (exchange: Exchange, start: () => void) => void;
  readonly admitReader: AdmitReader;
  readonly pace: BlockPace;
}

function createVisitorLimits(
  agent: object,
  { proxies, requestsPerVisitor }: VisitorConfig,
): VisitorLimits {
  const takeTurn = createTurns(requestsPerVisitor);
  return {
    countConnection: limitConnections(proxies),
    takeTurn: ({ request, reply }, start) => {
      const ended = new AbortController();
      const { socket } = request.raw;
      const end = (): void => {
        socket.off('close', end);
        ended.abort(null);
      };
      // A pipelined response that waits for its turn is not told when the connection closes.
      if (request.raw.httpVersionMajor === 1) socket.setMaxListeners(0).once('close', end);
      reply.raw.once('close', end);
      takeTurn(request.ip ?? '', ended.signal, start);
    },
    admitReader: createReaders(undefined, budgetOf(agent)),
    pace: createBlockPace(),
  };
}

const byAgent = new WeakMap<object, VisitorLimits>();

export function visitorLimitsOf(agent: object, config: VisitorConfig): VisitorLimits {
  const limits = byAgent.get(agent) ?? createVisitorLimits(agent, config);
  byAgent.set(agent, limits);
  return limits;
}
