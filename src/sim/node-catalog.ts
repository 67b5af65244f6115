/**
 * The catalog of one simulated machine, and what a crash leaves of it. A killed process keeps
 * everything applied. A power loss rolls back to the last checkpoint, and the log must still hold
 * the later entries. The state is only an index into the shared history; the oracle and the real
 * catalogs know the contents at that index.
 */
import { assert } from '../base/assert.ts';
import type { LogIndex, PeerId } from '../base/brand.ts';
import type { AppliedResult } from '../catalog/api.ts';
import type { Entry } from '../wire/entry.ts';
import type { LogChecks } from './log-checks.ts';
import { keyOf } from './oracle.ts';
import type { NodeCatalog } from './sim-node-api.ts';

export function createNodeCatalog(id: PeerId, log: LogChecks): NodeCatalog {
  const { oracle, catalogs } = log;
  let applied: LogIndex = 0;
  let saved: LogIndex = 0;

  function applyOne(entry: Entry): AppliedResult {
    assert(entry.index === applied + 1, `entry ${entry.index} follows ${applied}`);
    applied = entry.index;
    return log.apply(id, entry);
  }

  return {
    appliedIndex: () => applied,
    checkpointIndex: () => saved,
    apply: (entries) => entries.map(applyOne),
    dump: () => catalogs.dump(applied),
    checkpoint: () => {
      saved = applied;
    },
    install: (dump) => {
      catalogs.install(dump);
      applied = dump.index;
      saved = dump.index;
    },
    losePower: () => {
      applied = saved;
    },
    maintains: oracle.maintains,
    maintenance: () => oracle.maintenance(applied),
    allocationOf: (cid) => oracle.allocationAt(cid, applied),
    versionOf: (type, key) => oracle.versionAt(keyOf(type, key), applied),
  };
}
