/**
 * This node's events, as a list or as server-sent events. A client that does not read is
 * disconnected at a fixed backlog, and resumes with `Last-Event-ID`.
 */

import { PassThrough } from 'node:stream';
import { z } from 'zod';
import type { Ms } from '../../base/brand.ts';
import { AgentError, asAgentError } from '../../base/error.ts';
import type { AgentEvent } from '../../node/telemetry/event-log.ts';
import { within } from '../../system/deadline.ts';
import type { Agent } from '../agent.ts';
import { limit, wholeNumber } from '../server/fields.ts';
import { type Exchange, type Route, route, type Sent } from '../server/route.ts';

const followersMax = 64;
const backlogBytesMax = 256 * 1024;
const pageEventsMax = 100;
const keepAliveMs = 15_000;

const frame = ({ seq, at, type, data }: AgentEvent): string =>
  `id: ${seq}\nevent: ${type.replace(/[\r\n]/g, ' ')}\n` +
  `data: ${JSON.stringify({ seq, at, type, data })}\n\n`;

/** Starts after `Last-Event-ID` or `after`; without either with what happens from now on. */
function startOf({ request }: Exchange, after: number | undefined): number | null {
  const last = request.headers['last-event-id'];
  if (typeof last === 'string' && /^\d{1,15}$/.test(last)) return Number(last);
  return after ?? null;
}

/** Sent first to a client whose position is beyond this node's history. */
const restartOf = (after: number): AgentEvent => ({
  seq: 0,
  at: new Date().toISOString(),
  type: 'history-restarted',
  data: { after },
});

type Deps = Pick<Agent, 'events' | 'eventsSince' | 'nextEvent' | 'onEvent' | 'query' | 'status'>;

/** Events explain a hung catalog or a failed join, so they do not wait long for names. */
const lookupMsMax: Ms = 500;

interface EventNames {
  readonly node?: string;
  readonly names: Record<string, string>;
}

/** Looks up the names of the members and pins that events mention by peer id or CID. */
async function lookUp(agent: Deps, events: readonly AgentEvent[]): Promise<EventNames> {
  const { node, members, departed } = await agent.status();
  const mentioned = new Set(JSON.stringify(events).match(/\w{40,}/g));
  const peers = [...departed, ...members].filter(({ peerId }) => mentioned.has(peerId));
  const cids = [...new Set(events.flatMap(({ data }) => ('cid' in data ? (data.cid ?? []) : [])))];
  const how = { consistency: 'local', timeoutMs: lookupMsMax } as const;
  const pins = cids.length > 0 ? (await agent.query('pins.getMany', { cids }, how)).value.pins : [];
  const names = Object.fromEntries([
    ...peers.map(({ peerId, name }) => [peerId, name]),
    ...pins.flatMap((pin) => (pin?.name ? [[pin.cid, pin.name]] : [])),
  ]);
  return { node: node.name, names };
}

const namesIn = (agent: Deps, events: readonly AgentEvent[]): Promise<EventNames> =>
  within(lookupMsMax, 'names', lookUp(agent, events)).catch(() => ({ names: {} }));

export function createEventRoutes(agent: Deps): Route[] {
  let followers = 0;

  /** The number is from another history: this node was set up anew since. */
  function isForeign(seq: number): boolean {
    const next = agent.nextEvent();
    return next !== null && seq >= next;
  }

  /** The number after which the newest `count` events come. Numbers jump at a crash. */
  function beforeLast(count: number): number {
    const recent = agent.events(0, Number.POSITIVE_INFINITY);
    return recent.at(-count - 1)?.seq ?? (recent[0]?.seq ?? 1) - 1;
  }

  function follow(from: number | null, { request, reply }: Exchange) {
    reply.header('content-type', 'text/event-stream').header('cache-control', 'no-store');
    // nginx would keep the events until it has a buffer full of them.
    reply.header('x-accel-buffering', 'no');
    // A HEAD request must not open an endless stream.
    if (request.method === 'HEAD') return reply.send(null);
    if (followers >= followersMax)
      throw new AgentError('overloaded', `${followersMax} callers follow the events already`);
    followers += 1;
    const stream = new PassThrough({ highWaterMark: backlogBytesMax });
    let sent = from ?? 0;
    let isLive = from === null;
    /** During start-up, events since `from` can be sent only once the history is open. */
    let isEarly = from !== null && agent.nextEvent() === null;
    const send = (each: AgentEvent): void => {
      if (!isLive || stream.destroyed) return;
      if (isEarly || isForeign(sent)) {
        isEarly = false;
        goOn();
        return;
      }
      if (each.seq <= sent) return;
      sent = each.seq;
      if (!stream.write(frame(each)) && stream.writableLength >= backlogBytesMax) stream.destroy();
    };
    /** Sends past events as fast as the client reads, then switches to live ones. */
    const catchUp = async (): Promise<void> => {
      isLive = false;
      if (isForeign(sent)) {
        stream.write(frame(restartOf(sent)));
        sent = 0;
      }
      for (;;) {
        const found = agent.eventsSince(sent, pageEventsMax);
        // A page from memory is used synchronously, so no event falls between it and going live.
        const page = found instanceof Promise ? await found : found;
        isLive = page.length === 0;
        if (isLive || stream.destroyed) return;
        for (const each of page) {
          sent = each.seq;
          if (stream.write(frame(each))) continue;
          stream.once('drain', goOn);
          return;
        }
      }
    };
    const goOn = (): void => {
      catchUp().catch((thrown: unknown) => stream.destroy(asAgentError(thrown)));
    };
    // A client that disconnects before the first event must know where to resume.
    const next = from === null ? agent.nextEvent() : null;
    stream.write(next === null ? ': follows\n\n' : `: follows\nid: ${next - 1}\n\n`);
    const stop = agent.onEvent(send);
    if (!isLive) goOn();
    const keepAlive = setInterval(() => stream.write(': still here\n\n'), keepAliveMs);
    keepAlive.unref();
    // A half-closed client of an endless stream is treated as gone.
    request.raw.socket.once('end', () => stream.destroy());
    stream.on('close', () => {
      clearInterval(keepAlive);
      stop();
      followers -= 1;
    });
    return reply.send(stream);
  }

  return [
    route({
      operationId: 'listEvents',
      method: 'GET',
      url: '/v1/events',
      summary: 'Events of this node; with `Accept: text/event-stream` it follows them',
      access: 'read',
      query: z.strictObject({
        after: wholeNumber(0).optional(),
        limit,
        /** Begins no earlier than this many events before the newest. */
        last: wholeNumber(0, 1000).optional(),
      }),
      headers: { 'Last-Event-ID': 'Where a broken stream goes on' },
      answers: {
        200: {
          description:
            'Events after `after`, oldest first; `next` goes into `after`. `restarted`: this ' +
            'node never had `after`, it was set up anew, and this begins with its oldest event',
          schema: 'EventPage',
          types: ['application/json', 'text/event-stream'],
        },
      },
      handle: async ({ query }, exchange) => {
        if (exchange.request.headers.accept?.includes('text/event-stream') === true)
          return follow(startOf(exchange, query.after), exchange);
        const restarted = isForeign(query.after ?? 0);
        const earliest = query.last === undefined ? 0 : beforeLast(query.last);
        const after = Math.max(restarted ? 0 : (query.after ?? 0), earliest);
        const events = await agent.eventsSince(after, query.limit);
        const next = events.at(-1)?.seq ?? after;
        const named = await namesIn(agent, events);
        return { events, next, restarted, ...named } satisfies Sent<'EventPage'>;
      },
    }),
  ];
}
