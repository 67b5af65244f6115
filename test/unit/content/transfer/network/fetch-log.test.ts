import pino from 'pino';
import { expect, test } from 'vitest';
import { networkSources } from '#base/wire/replication/network-status.ts';
import type { PinStatus } from '#content/api.ts';
import { createFetchLog } from '#content/transfer/network/fetch-log.ts';
import { pinStatus } from '../../../replication/fake-engine.ts';

function linesAfter(...changes: Partial<PinStatus>[]): object[] {
  const lines: object[] = [];
  const log = createFetchLog(pino({}, { write: (line) => lines.push(JSON.parse(line)) }));
  for (const change of changes) log({ ...pinStatus('x', 'queued'), ...change });
  return lines;
}

const missed = { state: 'unavailable', lastError: 'unavailable: no provider' } as const;
const searching = { ...missed, lastError: 'an earlier error', source: networkSources.searching };
const pinned = { state: 'pinned', bytesDone: 5 } as const;

test('a pin logs its first search, its first failure and its completion', () => {
  const arriving = { state: 'fetching', source: 'from stranger' } as const;
  expect(linesAfter(searching, missed, searching, missed, arriving, pinned, pinned)).toMatchObject([
    { level: 30, cid: 'x', msg: 'searching the IPFS network for a pin' },
    { level: 40, cid: 'x', detail: 'no provider' },
    { level: 30, cid: 'x', bytes: 5, provider: 'stranger' },
  ]);
});

test('a pin that asks only members logs nothing', () => {
  expect(linesAfter(missed, { source: networkSources.otherHolder }, pinned)).toEqual([]);
});
