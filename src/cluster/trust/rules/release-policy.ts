/** Refuses a peer whose release is older than the last one before this. */
import { AgentError } from '#base/error.ts';
import { isTooOld, oldestRelease, upgradeAdvice } from '#base/wire/releases.ts';
import type { Refusal } from '#base/wire/trust/certificate.ts';

/** The peer shows the detail too. Every release gives up a join on this code. */
export function refusalOfRelease(
  name: string,
  version: string | null,
  advice = upgradeAdvice,
): Refusal | null {
  if (!isTooOld(version)) return null;
  const cause = `${name} runs release ${version}, and its peer needs ${oldestRelease} or later`;
  return { code: 'cluster-mismatch', detail: `${cause}; ${advice}` };
}

export function checkRelease(name: string, version: string, advice?: string): void {
  const refusal = refusalOfRelease(name, version, advice);
  if (refusal !== null) throw new AgentError(refusal.code, refusal.detail);
}
