/**
 * Turns recent events about damaged or lost data into warnings of the status page. The agent
 * recovers from these by itself, so an operator would otherwise not notice a failing disk.
 */
import type { Ms } from '../base/brand.ts';
import type { Warning } from '../node/config/warnings.ts';
import { damageFoundIn } from '../node/telemetry/damage-events.ts';
import type { AgentEvent } from '../node/telemetry/event-log.ts';

const shownMs: Ms = 24 * 3_600_000;

export function incidentWarnings(events: readonly AgentEvent[], wallMs: Ms): Warning[] {
  /** By subject, so that only the newest event of each is shown. */
  const warnings = new Map<string, Warning>();
  for (const event of events) {
    const { type, data, at } = event;
    if (wallMs - Date.parse(at) >= shownMs) continue;
    const damage = damageFoundIn(event);
    if (damage !== null)
      warnings.set(damage.what, {
        code: 'damage-repaired',
        detail: `damaged data was found at ${at}: ${damage.detail}`,
        remedy: "it is repaired automatically; check this machine's disk",
      });
    if (type === 'log-went-backwards')
      warnings.set(data.peer, {
        code: type,
        detail: `at ${at}, ${data.name} had lost log entry ${data.lost}, which it had acknowledged`,
        remedy: 'never start an agent from an old copy of its data folder; see docs/recovery.md',
      });
  }
  return [...warnings.values()];
}

/** For a node that is no longer a member: the warning that the others refuse it as revoked. */
export function revokedWarnings(events: readonly AgentEvent[]): Warning[] {
  const refused = events.some(
    ({ type, data }) => type === 'hello-failed' && data.code === 'certificate-revoked',
  );
  const detail = "this node's certificate was revoked, and the members refuse it";
  const remedy = 'see "Rejoin with a new key" in docs/recovery.md';
  return refused ? [{ code: 'revoked', detail, remedy }] : [];
}
