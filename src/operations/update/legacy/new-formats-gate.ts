/**
 * Answers `mayWriteNewFormats`: whether this node may write what release 0.N has added to the
 * stored formats. Format 3 has names, rules, small blocks as rows and search results as packs.
 * Format 4 has no block lists. Earlier releases can't handle these, so the first is written only
 * when no member runs such a release or can be rolled back to it. From then on, a member that is
 * down or updating changes nothing.
 */
import { existsSync } from 'node:fs';
import { rowFileOf } from '../../../content/stores/embedded/block-rows.ts';
import type { DataFolder } from '../../../node/datadir/data-folder.ts';
import type { Node } from '../../../node/node.ts';
import { createRecordStore } from '../record-store.ts';
import { readState, trialVariable } from '../state.ts';

type NodeParts = Pick<Node, 'self' | 'directory' | 'replica' | 'stores'>;
type Folder = Pick<DataFolder, 'path' | 'contentDir'>;

/** The default is format 3. */
export type MayWriteNewFormats = (format?: 3 | 4) => Promise<boolean>;

export function createNewFormatsGate(node: NodeParts, folder: Folder): MayWriteNewFormats {
  const gates = {
    3: createGate(node, folder, {
      older: /^0\.[0-2]\./,
      hasBegun: existsSync(rowFileOf(folder.contentDir)),
    }),
    4: createGate(node, folder, { older: /^0\.[0-3]\./, hasBegun: false }),
  };
  return (format = 3) => gates[format]();
}

/** `older` matches the versions that lack the format. */
function createGate(
  node: NodeParts,
  folder: Folder,
  format: { readonly older: RegExp; readonly hasBegun: boolean },
): () => Promise<boolean> {
  const lacksNewFormats = (version: string): boolean => format.older.test(version);
  const { directory } = node;
  const record = createRecordStore(node);
  let mayRollBack = true;
  let { hasBegun } = format;

  /** Whether this node's update from an older release has no outcome yet. */
  function isUpdatingFromOlder(): boolean {
    try {
      const attempt = readState(folder.path)?.attempt ?? null;
      return attempt !== null && lacksNewFormats(attempt.from);
    } catch {
      // Without a readable state there are no further updates. The agent reports that elsewhere.
      return process.env[trialVariable] === 'tried';
    }
  }

  return async () => {
    mayRollBack &&= isUpdatingFromOlder();
    if (mayRollBack) return false;
    const versions = directory
      .configuration()
      .members.filter(({ peerId }) => peerId !== node.self)
      .map(({ peerId }) => directory.infoOf(peerId).version);
    if (versions.some((version) => version !== null && lacksNewFormats(version))) return false;
    if (hasBegun) return true;
    if (!directory.isMember(node.self) || versions.includes(null)) return false;
    // A member on trial already reports the new version.
    const { turn } = await record.local();
    hasBegun = turn === null || directory.byName(turn.node) === null;
    return hasBegun;
  };
}
