/**
 * Reads from a managed peer's output which pins it has lately made or removed in kubo. Its API
 * forgets a pin with the unpin, and kubo does not record who changed a pin.
 */
import type { OutputLog } from '../output-log.ts';

const linesMax = 4000;
/** The peer logs no pin that kubo already had. An update names the old pin, then the new one. */
const changePattern = /\bIPFS (Pin|Unpin)(?: Update)? request succeeded(?:: ?|\. \S+ -> )(\w+)/;

export interface KuboChange {
  readonly isUnpin: boolean;
  /** The output line. It includes the time, and so tells one change from the next. */
  readonly line: string;
}

/** The latest change of each CID. None for a peer whose output the agent does not have. */
export async function kuboChangesIn(
  output: Pick<OutputLog, 'tail'> | null,
): Promise<ReadonlyMap<string, KuboChange>> {
  const changes = new Map<string, KuboChange>();
  for (const line of (await output?.tail(linesMax))?.lines ?? []) {
    const [, verb, cid] = changePattern.exec(line) ?? [];
    if (cid !== undefined) changes.set(cid, { isUnpin: verb === 'Unpin', line });
  }
  return changes;
}
