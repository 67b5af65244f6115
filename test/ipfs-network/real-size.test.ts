/** The scenarios with 1,000 peers or pins. Each needs the whole machine. */
import { test } from 'vitest';
import { largeDhtProgram } from './large-dht.ts';
import { runScenario } from './run.ts';

test('roots reach their closest peers in a large DHT, and a Go client finds all', {
  timeout: 1_200_000,
}, async (context) => {
  await largeDhtProgram();
  await runScenario('largeDht', context);
});

test("a pinning service's list arrives by WebSocket", (context) =>
  runScenario('serviceByWebSocket', context));

test("a pinning service's list arrives by HTTP under a rate limit", (context) =>
  runScenario('serviceByHttp', context));
