/**
 * Tests do not assert on wall-clock speed, because it depends on the machine and its load. They
 * report it here, and `npm run bench -- limits` compares the reports with bench/limits.mjs.
 */
import { appendFileSync } from 'node:fs';

const file = process.env.BELLWETHER_TIMINGS;

/** Whether the benchmark runs this test. A test may then take more samples. */
export const isBenchmark = file !== undefined;

export function reportTiming(name: string, ms: number): void {
  if (file !== undefined) appendFileSync(file, `${JSON.stringify({ name, ms })}\n`);
}
