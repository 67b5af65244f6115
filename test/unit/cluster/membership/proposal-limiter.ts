/** The pace of log entries by a clock that the test moves. */
import { createProposalLimiter } from '#cluster/membership/proposal-limiter.ts';

export function paceOf() {
  const held: string[] = [];
  let monoMs = 5;
  const pace = createProposalLimiter({
    clock: { now: () => ({ monoMs, skippedMs: 0 }) },
    onHeldBack: (peer, what, isNews) => held.push(`${what} ${peer}${isNews ? ' news' : ''}`),
  });
  const pass = (ms: number): void => {
    monoMs += ms;
  };
  return { pace, held, pass };
}
