/** Builds the client: a method for each operation of /openapi.json, over the given addresses. */

import { setMaxListeners } from 'node:events';
import { setTimeout as wait } from 'node:timers/promises';
import { type Address, baseUrlOf, createAddress } from './address.ts';
import type { CallOptions, Client, ClientOptions, Download } from './api.ts';
import { ClientError, invalid } from './error.ts';
import { createFailover, type Failover } from './failover.ts';
import { mayPass } from './failure-rules.ts';
import { operations } from './generated/operations.ts';
import type { AgentEvent } from './generated/types.ts';
import { type Operation, requestOf } from './request.ts';

type Addresses = readonly [Address, ...Address[]];

const streamOf = (path: string): Operation => ({
  method: 'GET',
  path,
  effect: 'none',
  answer: 'download',
});

const reopenMs = 200;

/** The fields of each frame. An agent ends lines with LF, and sends `data` in one line. */
async function* framesOf(body: AsyncIterable<Uint8Array>) {
  const decoder = new TextDecoder();
  let unfinished = '';
  for await (const chunk of body) {
    const frames = (unfinished + decoder.decode(chunk, { stream: true })).split('\n\n');
    unfinished = frames.pop() ?? '';
    for (const frame of frames) {
      const field = (name: string): string | undefined =>
        frame
          .split('\n')
          .find((line) => line.startsWith(`${name}: `))
          ?.slice(name.length + 2);
      yield { id: field('id'), data: field('data') };
    }
  }
}

/**
 * Follows an agent's server-sent events, and resumes the stream where it broke off. `open` starts a
 * stream after the given event, and throws if it cannot.
 */
async function* followEvents(
  open: (after: number | undefined) => Promise<Download>,
  from: number | undefined,
): AsyncGenerator<AgentEvent> {
  for (let after = from; ; await wait(reopenMs)) {
    const { body } = await open(after);
    try {
      for await (const { id, data } of framesOf(body)) {
        if (id !== undefined) after = Number(id);
        if (data !== undefined) yield JSON.parse(data);
      }
    } catch (thrown) {
      if (!(thrown instanceof ClientError && mayPass(thrown))) throw thrown;
    }
  }
}

export function createClient(settings: ClientOptions): Client {
  const given = typeof settings?.urls === 'string' ? settings.urls.split(',') : settings?.urls;
  const [first, ...others] = (given ?? []).map((one) =>
    createAddress(typeof one === 'string' ? { url: one } : one, settings),
  );
  if (first === undefined)
    throw invalid('urls: got nothing. It takes the URL of at least one agent');
  const all: Addresses = [first, ...others];
  const closed = new AbortController();
  // Every pending call listens.
  setMaxListeners(0, closed.signal);
  const alone = new Map(
    all.map((one) => [one.url, createFailover([one], settings, closed.signal)]),
  );

  function failoverAt(url: string) {
    const found = alone.get(baseUrlOf(url));
    if (found) return found;
    throw invalid(`${url} is none of this client's addresses: ${[...alone.keys()].join(', ')}`);
  }

  function clientOver(failover: Failover): Client {
    const call = async (operation: Operation, input = {}, options: CallOptions = {}) =>
      (await failover.call(requestOf(operation, input, options), options)).value;
    const methods = Object.entries(operations).map(([id, operation]) => [
      id,
      (input?: object, options?: CallOptions) => call(operation, input, options),
    ]);
    const extras: Omit<Client, keyof typeof operations> = {
      get url() {
        return failover.current().url;
      },
      at: (url) => clientOver(failoverAt(url)),
      followEvents({ after: from } = {}, options = {}) {
        const headers = { ...options.headers, accept: 'text/event-stream' };
        let source = failover;
        return followEvents(async (after) => {
          const request = requestOf(streamOf('/v1/events'), { after }, { headers });
          const { value, address } = await source.call(request, options);
          source = failoverAt(address.url);
          return value as Download;
        }, from);
      },
      async download(path, options) {
        if (!/^\/[!-~]*$/.test(path))
          throw invalid(`path: got '${path}'. It takes an encoded path`);
        return (await call(streamOf(path), {}, options)) as Download;
      },
      async close() {
        closed.abort(new Error('the client is closed'));
        for (const address of all) address.close();
      },
    };
    return Object.assign(extras, Object.fromEntries(methods));
  }

  return clientOver(createFailover(all, settings, closed.signal));
}
