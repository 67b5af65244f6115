/** One table of requests runs through every API that can express it, and gives the same pins. */

import { afterAll, describe, expect, onTestFinished, test } from 'vitest';
import { createDialect as clusterDialect } from '#api/http/compat/cluster/dialect.ts';
import { createDialect as kuboDialect } from '#api/http/compat/kubo/dialect.ts';
import { createHttpServer } from '#api/http/server/server.ts';
import { present } from '#base/assert.ts';
import type { Role } from '#base/wire/cluster/member.ts';
import type { PinFields } from '#base/wire/files/pin-fields.ts';
import type { Scope } from '#base/wire/trust/api-token.ts';
import { showGiven } from '#cluster/catalog/pins/given-cid.ts';
import { pinPut } from '#cluster/catalog/pins/pin-request.ts';
import { nobodysCid } from '../../../conformance/content.ts';
import { createEnginePlace } from '../../content/engine-fixture.ts';
import { type Api, type Call, file, pinApis, unpinApis } from './apis.ts';
import { createTestAgent, token, useEngine } from './test-agent.ts';

const place = await createEnginePlace();
const { engine } = await place.open('apis');
afterAll(() => place.close());

const members = [{ disk: 'ssd' }, {}, {}].map((tags, at) => {
  const name = `n${at + 1}`;
  return { name, peerId: `peer-${name}`, role: 'master', zone: 'z', tags };
});

interface Setting {
  /** The file's pin before the request. It was made under the spelling `Qm…`. */
  readonly pinned?: PinFields;
  /** A name that points to the file. */
  readonly named?: string;
  /** The removals that the guard has counted within the hour. */
  readonly removed?: number;
  readonly scope?: Scope;
  readonly role?: Role;
}

async function setUp({ pinned, named, removed = 0, scope, role = 'master' }: Setting) {
  const agent = createTestAgent({ role });
  useEngine(agent, engine);
  agent.members = members;
  const page = await agent.status();
  agent.status = async () => ({ ...page, node: members[0], members }) as never;
  const { pins, names } = agent.pinset;
  const how = { timeoutMs: 1000, idempotencyKey: null, confirmMany: false };
  if (pinned) await pins.change([{ action: 'pin', cid: file.v0, fields: pinned }], how);
  if (named) await names.move(agent.access.owner, { name: named, ...how }, { cid: file.v0 });
  const others = Array.from({ length: removed }, (_, at) => nobodysCid(at));
  for (const cid of others) agent.bench.run(pinPut(cid, {}));
  await pins.change(
    others.map((cid) => ({ action: 'unpin', cid })),
    how,
  );
  const { tokens, owner } = agent.access;
  const own = scope && (await tokens.create({ scope, name: null, ttlMs: null }, owner, 1000)).token;

  /** Returns the text of the refusal, or null. */
  async function send(
    { port, method, url, body, type }: Call,
    key?: string,
  ): Promise<string | null> {
    const dialectOf = { api: null, cluster: clusterDialect, kubo: kuboDialect }[port];
    const onBug = (bug: unknown): never => expect.fail(String(bug));
    const options = { host: '127.0.0.1', port: 0, names: [], version: '0', onBug };
    const { server, close } = createHttpServer(agent, options, dialectOf?.(agent, '0'));
    onTestFinished(close);
    const headers = {
      authorization: `Bearer ${own ?? token}`,
      ...(type && { 'content-type': type }),
      ...(key && { 'idempotency-key': key }),
    };
    const answer = await server.inject({ method, url, headers, ...(body && { payload: body }) });
    return answer.statusCode >= 400 || answer.body.includes('"ok":false') ? answer.body : null;
  }

  const pinOf = () => {
    const pin = agent.pinOf(file.cid);
    return pin && showGiven(pin);
  };
  return { agent, send, pinOf };
}

interface Case extends Setting {
  readonly as?: string;
  readonly fields?: PinFields;
  /** The pin afterwards, or null if it must be gone. */
  readonly gives?: object | null;
  /** A part of the refusal. The pin then stays as it was. */
  readonly refused?: string | RegExp;
  /** Leaves out APIs that take the fields, and still can't say this. */
  readonly unless?: (api: Api, name: string) => boolean;
}

const later = '2100-01-01T00:00:00.000Z';
const withinTheHour = new Date(Date.now() + 1_800_000).toISOString();
const onSsd = { on: ['disk=ssd'], min: 1, max: 1 };
const hasNoTags = (_: Api, name: string) => name.startsWith('ipfs-cluster');
/** ipfs-cluster's request states every field, and an upload is judged before its CID is known. */
const knowsNoPin = (api: Api, name: string) => hasNoTags(api, name) || api.uploads === true;

const pinCases: Record<string, Case> = {
  'a new pin has the usual copies and keeps its spelling': {
    gives: { min: 2, max: 3, given: file.v0, expiresAtMs: null, labels: {} },
  },
  'a name': { fields: { name: 'notes' }, gives: { name: 'notes' } },
  'a reserved name': { fields: { name: '$bw/pack/x' }, refused: 'reserved for the agents' },
  counts: { fields: { min: 3, max: 4 }, gives: { min: 3, max: 4 } },
  'a maximum below the usual minimum': { fields: { max: 1 }, gives: { min: 1, max: 1 } },
  'reversed counts': { fields: { min: 3, max: 2 }, refused: /at most max|larger than max/ },
  'too many copies': { fields: { min: 101 }, refused: /100/ },
  everywhere: { fields: { everywhere: true }, gives: { min: 2, max: 100 } },
  labels: { fields: { labels: { team: 'a' } }, gives: { labels: { team: 'a' }, given: file.v0 } },
  'new labels under another spelling keep the first one': {
    pinned: { labels: { team: 'a' } },
    as: file.cid,
    fields: { labels: { team: 'b' } },
    gives: { labels: { team: 'b' }, given: file.v0 },
  },
  'a rule of nodes': { fields: { on: ['n1', 'n2'] }, gives: { on: ['n1', 'n2'], min: 2, max: 2 } },
  'a rule that too few nodes meet': { fields: { on: ['n1'], min: 2 }, refused: 'allows only n1' },
  'an unknown tag': { fields: { on: ['disk=tape'] }, refused: 'the tags are', unless: hasNoTags },
  "a minimum that the pin's rule cannot meet": {
    pinned: onSsd,
    named: 'site',
    fields: { min: 2 },
    refused: 'allows only n1',
  },
  "a rule that meets the pin's own minimum": {
    pinned: { min: 1 },
    fields: { on: ['disk=ssd'] },
    gives: { on: ['disk=ssd'], min: 1 },
    unless: knowsNoPin,
  },
  'an expiry': { fields: { expiresAt: later }, gives: { expiresAtMs: Date.parse(later) } },
  'an expiry in the past': {
    fields: { expiresAt: '2001-01-01T00:00:00Z' },
    refused: 'a time to come',
  },
  "an expiry for a name's version": {
    named: 'other',
    fields: { expiresAt: later },
    refused: 'a version of @other',
  },
  'an early expiry after many removals': {
    pinned: {},
    removed: 100,
    fields: { expiresAt: withinTheHour },
    refused: 'without a confirmation',
  },
  '@NAME': {
    named: 'other',
    as: '@other',
    fields: { name: 'mine' },
    gives: { name: 'mine' },
    unless: (api) => api.holds === true,
  },
  'a name that does not exist': { as: '@nothing', refused: 'no name nothing' },
  'no CID': { as: 'nonsense', refused: 'It takes a CID' },
  'a token that may write': { scope: 'write', gives: { min: 2 } },
  'a token that may only read': { scope: 'read', refused: 'this needs write' },
  'a leecher': { role: 'leecher', refused: 'read-only' },
};

const unpinCases: Record<string, Case> = {
  'a pin': { pinned: {}, gives: null },
  'another spelling': { pinned: {}, as: file.cid, gives: null },
  'no pin': { refused: /no pin|not part of the pinset|not pinned or pinned indirectly/ },
  "a name's version": { pinned: {}, named: 'other', gives: { given: file.v0 } },
  '@NAME': { pinned: {}, named: 'other', as: '@other', gives: { given: file.v0 } },
  'the hundredth removal': { pinned: {}, removed: 99, gives: null },
  'one more': { pinned: {}, removed: 100, refused: 'without a confirmation' },
  'a token that may write': { pinned: {}, scope: 'write', gives: null },
  'a token that may only read': { pinned: {}, scope: 'read', refused: 'this needs write' },
};

async function check(one: Case, call: Call): Promise<void> {
  const { send, pinOf } = await setUp(one);
  const before = pinOf();
  const refusal = await send(call);
  if (one.refused !== undefined) {
    expect(refusal).toMatch(one.refused);
    expect(pinOf()).toEqual(before);
    return;
  }
  expect(refusal).toBeNull();
  expect(pinOf()).toEqual(one.gives && expect.objectContaining(one.gives));
}

describe.each(Object.entries(pinCases))('pinning with %s', (_, one) => {
  const { as = file.v0, fields = {}, unless } = one;
  const apis = Object.entries(pinApis).filter(
    ([name, api]) =>
      Object.keys(fields).every((field) => api.takes.includes(field as keyof PinFields)) &&
      (as === file.v0 || !api.uploads) &&
      !unless?.(api, name),
  );
  test.each(apis)('through %s', (_, api) => check(one, api.call({ as, fields })));
});

describe.each(Object.entries(unpinCases))('unpinning %s', (_, one) => {
  test.each(Object.entries(unpinApis))('through %s', (_, callOf) =>
    check(one, callOf(one.as ?? file.v0)),
  );
});

describe('a repeat with the same key', () => {
  const ours = Object.entries(pinApis).filter(([, api]) => api.takes.includes('everywhere'));
  const batchOf = (body: object): Call => {
    return { port: 'api', method: 'POST', url: '/v1/pins/batch', body };
  };

  test.each(ours)('through %s succeeds, although the rules refuse it by now', async (_, api) => {
    const { send, pinOf } = await setUp({});
    const call = api.call({ as: file.v0, fields: { min: 2 } });
    expect(await send(call, 'key')).toBeNull();
    await send({ port: 'api', method: 'PUT', url: `/v1/pins/${file.cid}`, body: onSsd });
    const changed = pinOf();
    expect(await send(call, 'key')).toBeNull();
    expect(await send(call, 'another key')).toMatch('allows only n1');
    expect(pinOf()).toEqual(changed);
  });

  test.each(['DELETE /v1/pins', 'a batch'])('through %s has removed its pin', async (name) => {
    const { send } = await setUp({ pinned: {} });
    const call = present(unpinApis[name], name)(file.cid);
    expect([await send(call, 'key'), await send(call, 'key')]).toEqual([null, null]);
  });

  test('of a batch claims no item that the first one left out', async () => {
    const { agent, send, pinOf } = await setUp({});
    const call = batchOf({ pin: [nobodysCid(1)], unpin: [file.cid] });
    expect(await send(call, 'key')).toMatch('no pin');
    expect(await send(call, 'key')).toMatch('no pin');
    agent.bench.run(pinPut(file.cid, {}));
    expect(await send(call, 'key')).toMatch('without some of its items');
    expect(pinOf()).not.toBeNull();
  });
});

test('an add of content that is new to its node still obeys the pin that exists', async () => {
  const { agent, send, pinOf } = await setUp({ pinned: onSsd });
  const { addCar } = engine;
  agent.engine = {
    ...engine,
    addCar: async (...given) => (await addCar(...given)).map((root) => ({ ...root, isNew: true })),
  };
  const add = (fields: PinFields) =>
    send(present(pinApis['POST /v1/content'], 'the API').call({ as: file.v0, fields }));
  expect(await add({ min: 2 })).toMatch('allows only n1');
  expect(await add({ name: 'notes' })).toBeNull();
  expect(pinOf()).toMatchObject({ ...onSsd, name: 'notes' });
});

test("a task shows a sync's entry, and nothing of its name", async () => {
  const { agent, send } = await setUp({});
  await send(present(pinApis.sync, 'sync').call({ as: file.v0, fields: {} }));
  expect(agent.tasks().map(({ result }) => result)).toEqual([
    {
      task: expect.any(String),
      item: expect.objectContaining({ cid: file.cid }),
      roots: [file.cid],
      result: expect.objectContaining({ ok: true }),
    },
  ]);
});

test("ipfs-cluster's recover takes a name", async () => {
  const { send } = await setUp({ named: 'site' });
  expect(await send({ port: 'cluster', method: 'POST', url: '/pins/@site/recover' })).toBeNull();
});

test.each(['/v1/pins/@site/verify', '/v1/pins/retry?cid=@site'])('%s takes a name', async (url) => {
  const { send } = await setUp({ named: 'site' });
  expect(await send({ port: 'api', method: 'POST', url })).toBeNull();
});

test("kubo's commands commit all their arguments together, or none", async () => {
  const { agent, send } = await setUp({});
  const cids = [nobodysCid(1), nobodysCid(2)];
  const run = (command: string, args: string[]) =>
    send({ port: 'kubo', method: 'POST', url: `/api/v0/pin/${command}?arg=${args.join('&arg=')}` });
  expect(await run('add', [...cids, ...cids])).toBeNull();
  expect(agent.proposals).toHaveLength(1);
  expect(await run('rm', [...cids, file.cid])).toMatch('not pinned or pinned indirectly');
  expect(cids.map((cid) => agent.pinOf(cid)?.cid)).toEqual(cids);
  expect(await run('rm', cids)).toBeNull();
  expect(cids.map(agent.pinOf)).toEqual([null, null]);
});
