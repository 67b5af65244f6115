import { expect, test } from 'vitest';
import { type LoopbackRead, tokenReasonOf } from '#api/http/server/read-token.ts';

const local: LoopbackRead = {
  method: 'GET',
  url: '/v1/names',
  httpVersion: '1.1',
  headers: { accept: '*/*', 'user-agent': 'curl' },
  hostName: '127.0.0.1',
  isOfFleet: false,
};

const needs = (read: Partial<LoopbackRead>): boolean[] =>
  (['auto', 'always', 'beyond-loopback'] as const).map(
    (setting) => tokenReasonOf({ ...local, ...read }, setting) !== null,
  );

test.each(['127.0.0.1', '127.8.0.1', 'localhost', '::1'])('a program calls %s', (hostName) => {
  expect(needs({ hostName })).toEqual([false, true, false]);
});

const headers = [
  'forwarded',
  'via',
  'x-forwarded-for',
  'x-forwarded-proto',
  'x-original-forwarded-for',
  'x-real-ip',
  'x-client-ip',
  'true-client-ip',
  'cf-connecting-ip',
  'x-envoy-external-address',
];

test.each<Partial<LoopbackRead>>([
  ...headers.map((name) => ({ headers: { [name]: '' } })),
  { hostName: 'agent.example' },
  { hostName: '127.0.0.1.example' },
  { httpVersion: '1.0' },
  // nginx passes on that its client has sent no Host.
  { httpVersion: '1.0', hostName: null },
])('%j shows a proxy', (read) => {
  expect(needs(read)).toEqual([true, true, false]);
});

test.each([
  ['GET', '/livez', false],
  ['GET', '/readyz/', false],
  ['GET', '/readyz/lotus?a', false],
  ['OPTIONS', '/leader', false],
  ['OPTIONS', '/safe-to-stop', false],
  ['HEAD', '/status', false],
  ['GET', '/safe-to-stop', true],
  ['GET', '/status', true],
  ['GET', '/metrics', true],
  ['GET', '/livez/../v1/names', true],
  ['HEAD', '/v1/names?/livez', true],
])('through a proxy, %s %s needs the token: %s', (method, url, isNeeded) => {
  expect(needs({ method, url, httpVersion: '1.0' })).toEqual([isNeeded, isNeeded, false]);
});

test('by default only the fleet is free, and not through a proxy', () => {
  const isNeeded = (read: Partial<LoopbackRead>) =>
    tokenReasonOf({ ...local, ...read }, 'content') !== null;
  const status = { url: '/status', isOfFleet: true };
  expect([{}, status, { ...status, httpVersion: '1.0' }].map(isNeeded)).toEqual([
    true,
    false,
    true,
  ]);
});
