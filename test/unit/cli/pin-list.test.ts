/** The lines that `pin import` reads. */
import { CID } from 'multiformats/cid';
import { expect, test } from 'vitest';
import { readPinLine } from '../../../src/cli/pin-list.ts';
import { holdOf, wrapperOf } from '../../../src/daemons/kubo/agent-pins.ts';

const cid = 'QmYwAPJzv5CZsnA625s3Xf2nemtYgPpHdWEz79ojWnPbdG';
const nowMs = Date.parse('2026-01-01T00:00:00Z');
const exported = (fields: object): string =>
  JSON.stringify({
    replication_factor_min: -1,
    replication_factor_max: -1,
    name: '',
    mode: 'recursive',
    expire_at: '0001-01-01T00:00:00Z',
    metadata: null,
    cid,
    type: 'pin',
    ...fields,
  });
const full = {
  name: 'site',
  replication_factor_min: 1,
  replication_factor_max: 4,
  metadata: { team: 'a' },
  expire_at: '2030-01-01T01:00:00.123456789+01:00',
};

test.each([
  [`  ${cid}\t`, { cid }],
  [`${cid} # a remark`, { cid }],
  [`${cid} recursive my  holiday`, { cid, name: 'my  holiday' }],
  [`{"Cid":"${cid}","Name":"","Type":"recursive"}`, { cid }],
  [`${cid} indirect`, 'skipped'],
  [`${cid} recursive bellwether:c1`, 'skipped'],
  [`{"Cid":"${cid}","Name":"bellwether:c1","Type":"recursive"}`, 'skipped'],
  [exported({ name: 'bellwether:c1' }), 'skipped'],
  [`${wrapperOf(CID.parse(cid).toV1())} recursive`, 'skipped'],
  [`${holdOf('bellwether:c1', CID.parse(cid).toV1())}`, 'skipped'],
  [`${cid} recursive my bellwether:notes`, { cid, name: 'my bellwether:notes' }],
  ['bafyqabfbmfqqc recursive', { cid: 'bafyqabfbmfqqc' }],
  ['# pins', 'blank'],
  [exported({}), { cid, max: 100 }],
  [exported({ cid: { '/': cid }, replication_factor_max: 0 }), { cid }],
  [
    exported(full),
    { cid, name: 'site', min: 1, max: 4, labels: { team: 'a' }, expiresAt: full.expire_at },
  ],
  [exported({ expire_at: '2025-01-01T00:00:00Z' }), 'skipped'],
  [exported({ type: 'shard-pin' }), 'skipped'],
  [exported({ type: 16 }), 'skipped'],
])('%s is read', (line, wanted) => {
  expect(readPinLine(line, nowMs)).toEqual(wanted);
});

test.each([
  [cid.slice(0, -3), 'It takes a CID'],
  [`${cid} ${cid}`, 'after the CID comes'],
  [`{"Keys":{"${cid}":{"Type":"recursive"}}}`, '--stream'],
  [`${cid} direct`, 'direct pin'],
  [exported({ mode: 'direct' }), 'direct pin'],
  [exported({}).slice(0, -5), 'not valid JSON'],
  [exported({ metadata: { long: 'x'.repeat(256) } }), 'metadata'],
])('%s is refused', (line, why) => {
  expect(() => readPinLine(line, nowMs)).toThrow(why);
});
