/** Agents on a DHT of real kubos. The slower scenarios are in test/ipfs-network/. */
import { test } from 'vitest';
import { runScenario } from '../ipfs-network/run.ts';

test('kubo finds what is public, and the DHT hears of nothing private', (context) =>
  runScenario('privacy', context));
