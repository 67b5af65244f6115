/**
 * A node's events, as a list or as server-sent events. A client that does not read is
 * disconnected at a fixed backlog, and resumes with `Last-Event-ID`.
 */

import { once } from 'node:events';
import { PassThrough } from 'node:stream';
import { z } from 'zod';
import { AgentError, asAgentError } from '#base/error.ts';
import { pause } from '#base/system/deadline.ts';
import type { AgentEvent } from '#cluster/telemetry/event-log.ts';
import type { Agent } from '../agent.ts';
import { askedNode, limit, relayRefusals, wholeNumber } from '../server/fields.ts';
import { type Exchange, type Route, route } from '../server/route.ts';

const followersMax = 64;
const backlogBytesMax = 256 * 1024;
const pageEventsMax = 100;
const keepAliveMs = 15_000;
const relayPollMs = 500;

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

type Deps = Pick<Agent, 'askMember' | 'eventsSince' | 'nextEvent' | 'onEvent'>;

export function createEventRoutes(agent: Deps): Route[] {
  let followers = 0;

  /** The number is from another history: this node was set up anew since. */
  function isForeign(seq: number): boolean {
    const next = agent.nextEvent();
    return next !== null && seq >= next;
  }

  /** `feed` writes the events into the stream. */
  function follow({ request, reply }: Exchange, feed: (stream: PassThrough) => void) {
    reply.header('content-type', 'text/event-stream').header('cache-control', 'no-store');
    // nginx would keep the events until it has a buffer full of them.
    reply.header('x-accel-buffering', 'no');
    // A HEAD request must not open an endless stream.
    if (request.method === 'HEAD') return reply.send(null);
    if (followers >= followersMax)
      throw new AgentError('overloaded', `${followersMax} callers follow the events already`);
    followers += 1;
    const stream = new PassThrough({ highWaterMark: backlogBytesMax });
    feed(stream);
    const beat = (): boolean => stream.writable && stream.write(': still here\n\n');
    const keepAlive = setInterval(beat, keepAliveMs);
    keepAlive.unref();
    // A half-closed client of an endless stream is treated as gone.
    request.raw.socket.once('end', () => stream.destroy());
    stream.on('close', () => {
      clearInterval(keepAlive);
      followers -= 1;
    });
    return reply.send(stream);
  }

  /** Polls the member. If it stops answering, the stream ends, and the client resumes. */
  async function followMember(node: string, from: number | null, exchange: Exchange) {
    const ask = (after: number, last: number | null = null) =>
      agent.askMember(node, { type: 'events', after, last, limit: pageEventsMax });
    const first = await (from === null ? ask(0, 0) : ask(from));
    async function poll(stream: PassThrough, signal: AbortSignal): Promise<void> {
      stream.write(from === null ? `: follows\nid: ${first.next}\n\n` : ': follows\n\n');
      for (let page = first, after = from ?? 0; !signal.aborted; page = await ask(after)) {
        const events = page.restarted ? [restartOf(after), ...page.events] : page.events;
        if (!stream.write(events.map(frame).join(''))) await once(stream, 'drain', { signal });
        after = page.next;
        if (page.events.length < pageEventsMax) await pause(relayPollMs, signal);
      }
    }
    return follow(exchange, (stream) => {
      const closed = new AbortController();
      stream.on('close', () => closed.abort());
      poll(stream, closed.signal).catch(() => stream.end());
    });
  }

  function feedOwnEvents(from: number | null, stream: PassThrough): void {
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
    stream.on('close', agent.onEvent(send));
    if (!isLive) goOn();
  }

  return [
    route({
      operationId: 'listEvents',
      method: 'GET',
      url: '/v1/events',
      summary: 'Events of a node; with `Accept: text/event-stream` it follows them',
      access: 'read',
      query: z.strictObject({
        after: wholeNumber(0).optional(),
        limit,
        /** Begins no earlier than this many events before the newest. */
        last: wholeNumber(0, 1000).optional(),
        node: askedNode,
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
        ...relayRefusals,
      },
      handle: ({ query: { node, after, last = null, limit } }, exchange) => {
        if (exchange.request.headers.accept?.includes('text/event-stream') !== true)
          return agent.askMember(node, { type: 'events', after: after ?? 0, last, limit });
        const from = startOf(exchange, after);
        if (node !== undefined) return followMember(node, from, exchange);
        return follow(exchange, (stream) => feedOwnEvents(from, stream));
      },
    }),
  ];
}
