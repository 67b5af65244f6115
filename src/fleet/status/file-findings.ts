/** Says which files of the data folder trouble this node now, for its health and the incidents. */
import { sep } from 'node:path';
import type { Ms } from '#base/brand.ts';
import { systemCode } from '#base/error.ts';
import { fileFailureOf } from '#cluster/datadir/remedies.ts';
import type { Finding } from '#cluster/health/rules/score.ts';
import { secretFile } from '#cluster/trust/credentials.ts';
import type { RefusalReport } from '#cluster/trust/refusal-log.ts';
import type { StoreConditions } from '#content/api.ts';

/** Work that fails is tried again within this time, so a failure that is older has ended. */
const failureLastsMs: Ms = 300_000;
const refusalLastsMs: Ms = 60_000;
/** A master gets the CA key from another one within this time. */
const caKeyMsMax: Ms = 15_000;

export interface FileFacts {
  readonly content: Pick<StoreConditions, 'deathCause' | 'unrepaired' | 'unwritable'> | null;
  /** This node is a master, and does not hold the current CA key. */
  readonly lacksCaKey: boolean;
  /** There are other members, and none is connected. */
  readonly isCutOff: boolean;
  readonly lastRefusal: RefusalReport['last'];
}

export interface FileFindings {
  /** Takes any failure of the agent, and remembers it if it is one of a file. */
  note(thrown: unknown): void;
  of(facts: FileFacts): Finding[];
}

export function createFileFindings(data: string, wallMs: () => Ms): FileFindings {
  let failure: { readonly what: string; readonly untilMs: Ms } | null = null;

  let lacksCaKeySinceMs: Ms | null = null;

  function unusableFile({ lacksCaKey }: FileFacts): string | null {
    lacksCaKeySinceMs = lacksCaKey ? (lacksCaKeySinceMs ?? wallMs()) : null;
    if (failure !== null && wallMs() < failure.untilMs) return failure.what;
    const isOverdue = wallMs() - (lacksCaKeySinceMs ?? Infinity) > caKeyMsMax;
    return isOverdue ? `${secretFile} is missing or outdated, and no other master sends it` : null;
  }

  /** Nothing else shows that the network key has changed, because it has no checksum. */
  const isShunned = ({ isCutOff, lastRefusal: last }: FileFacts): boolean =>
    isCutOff &&
    last?.host === 'mesh' &&
    last.code === 'handshake-failed' &&
    wallMs() - Date.parse(last.at) < refusalLastsMs;

  return {
    note: (thrown) => {
      const found = fileFailureOf(thrown, data);
      if (found === null || failure?.untilMs === Infinity) return;
      // Damage stays until the agent is stopped for its repair.
      const untilMs = systemCode(thrown) === 'damaged' ? Infinity : wallMs() + failureLastsMs;
      failure = { what: found.what, untilMs };
    },
    of: (facts) => {
      const details: [Finding['code'], string | null | undefined][] = [
        ['content-failed', facts.content?.deathCause],
        ['content-unwritable', facts.content?.unwritable],
        ['block-damaged', facts.content?.unrepaired],
        ['file-unusable', unusableFile(facts)],
        ['handshakes-fail', isShunned(facts) ? 'it has no link, and every handshake fails' : null],
      ];
      // The details of a health record are short, so their paths begin in the data folder.
      return details.flatMap(([code, detail]) =>
        detail ? { code, detail: detail.replaceAll(`${data}${sep}`, '') } : [],
      );
    },
  };
}
