/** Who follows the events over a restart of the agent misses none, whenever it comes back. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { openEventStore } from '#cluster/log/event-store.ts';
import { createUntypedLog } from '../../../cluster/telemetry/untyped-log.ts';
import { openPorts } from '../open-ports.ts';

const portOf = openPorts();
let dir: string;
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'bellwether-follow-events-'));
});
afterEach(() => rmSync(dir, { recursive: true, force: true }));

/** The types of what a follower is told, up to the one called `last`. */
async function follow(
  url: string,
  from: string,
): Promise<{ until(last: string): Promise<string[]> }> {
  const abort = new AbortController();
  const headers = { accept: 'text/event-stream', 'last-event-id': from };
  const { body } = await fetch(`${url}/v1/events`, { headers, signal: abort.signal });
  return {
    until: async (last) => {
      let text = '';
      for await (const part of body?.pipeThrough(new TextDecoderStream()) ?? []) {
        text += part;
        if (text.includes(`event: ${last}\n`)) break;
      }
      abort.abort();
      return [...text.matchAll(/^event: (.*)$/gm)].map(([, type = '']) => type);
    },
  };
}

test('a client that reconnects before the history is open gets the events of a restart', async () => {
  const before = createUntypedLog(() => 0);
  const first = await openEventStore({ dir });
  await before.attach(first);
  for (const type of ['seen', 'stopping', 'last-words']) before.append(type, {});
  await first.close();

  const log = createUntypedLog(() => 0);
  const { agent, port } = portOf();
  Object.assign(agent, { events: log.after, nextEvent: log.nextSeq, onEvent: log.onNumbered });
  const { port: number } = await port.listen();
  log.append('early', {});
  const follower = await follow(`http://127.0.0.1:${number}`, '1');
  log.append('earlier-than-open', {});
  const store = await openEventStore({ dir });
  await log.attach(store);
  log.append('started', {});
  expect(await follower.until('started')).toEqual([
    'stopping',
    'last-words',
    'early',
    'earlier-than-open',
    'started',
  ]);
  await store.close();
});

test('the newest events include those from before a crash', async () => {
  const crashed = await openEventStore({ dir });
  for (const type of ['a', 'b']) crashed.append({ at: '', type, data: {} });
  await crashed.flush();
  const [log, store] = [createUntypedLog(() => 0), await openEventStore({ dir })];
  await log.attach(store);
  log.append('c', {});
  const { agent, port } = portOf();
  Object.assign(agent, { events: log.after, eventsSince: log.since, nextEvent: log.nextSeq });
  const last = async (count: number) => {
    const { events } = (await port.server.inject(`/v1/events?last=${count}`)).json();
    return events.map(({ type }: { type: string }) => type).join('');
  };
  expect([await last(0), await last(2), await last(9)]).toEqual(['', 'bc', 'abc']);
  await crashed.close();
  await store.close();
});
