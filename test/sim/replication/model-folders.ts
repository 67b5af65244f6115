/**
 * The folders that simulated edits change. A state is a list of file names, and its CID follows
 * from them, so a name can return to a state, and two names can share one. A put of a file that is
 * there adds it once more, which shows an edit that was made twice.
 */
import { crc32 } from 'node:zlib';
import { present } from '#base/assert.ts';
import type { CidText } from '#base/brand.ts';
import type { EditRefusal } from '#base/wire/files/edit-message.ts';
import type { AppliedTree, EditCalls } from '#files/names/edit/api.ts';
import { contentPrefix } from '../oracle.ts';

export const statePrefix = `${contentPrefix}state`;

/** Only the last files of a state have blocks, so that a long run of edits stays cheap. */
const filesWithBlocks = 3;
const missing: EditRefusal = { code: 'not-found', message: 'no such file', members: {} };

export const blockOfFile = (file: string): CidText => `${contentPrefix}file${file}`;

export interface ModelFolders {
  cidOf(files: readonly string[]): CidText;
  filesOf(state: CidText): readonly string[];
  apply(args: Parameters<EditCalls['tree.apply']>[0]): AppliedTree;
}

export function createModelFolders(contents: Map<CidText, readonly CidText[]>): ModelFolders {
  const states = new Map<CidText, readonly string[]>();
  const filesOf = (state: CidText) => present(states.get(state), `the files of ${state}`);

  function cidOf(files: readonly string[]): CidText {
    const cid = `${statePrefix}${files.length}x${crc32(files.join())}`;
    states.set(cid, files);
    contents.set(cid, [cid, ...new Set(files.slice(-filesWithBlocks).map(blockOfFile))]);
    return cid;
  }

  const apply: ModelFolders['apply'] = ({ base, edits }) => {
    let files = base === null ? [] : filesOf(base);
    let hasLoss = false;
    const refusals = edits.map(({ changes: [change] }) => {
      const file = change !== undefined && 'path' in change ? change.path : '';
      if (change?.type === 'put') files = [...files, file];
      else if (!files.includes(file)) return missing;
      else {
        files = files.filter((one) => one !== file);
        hasLoss = true;
      }
      return null;
    });
    const cid = cidOf(files);
    const root = cid === base || !refusals.includes(null) ? null : cid;
    // A removal brings older files back into the last ones.
    const made = hasLoss ? (contents.get(cid) ?? []) : [cid];
    const blocks = made.map((block) => ({ cid: block, bytes: new Uint8Array() }));
    return { root, blocks, hasLoss, refusals };
  };

  return { cidOf, filesOf, apply };
}
