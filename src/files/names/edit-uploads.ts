/** Keeps the large content of an edit on leases: first on this node, then on the name's holders. */
import { randomUUID } from 'node:crypto';
import type { CID } from 'multiformats/cid';
import type { CidText, Ms } from '#base/brand.ts';
import { cidText, parseCid } from '#content/ipld/cid-text.ts';
import { type Linked, linkedOf } from '#content/ipld/tree-edit/folder-blocks.ts';
import { blockLoader } from '../pins/references.ts';
import type { NameDeps } from './api.ts';
import type { EditUpload } from './edit/api.ts';
import { uploadMarginMs } from './edit/uploads.ts';
import { addOptionsOf, type StagingStore, type StagingTarget } from './edit-content.ts';
import type { EditDriver } from './edit-driver.ts';

/** The timeout for copying is the edit's, plus the transfer time at this rate. */
const bytesPerMsMin = 1000;

interface StagingOptions {
  readonly timeoutMs: Ms;
  readonly signal: AbortSignal;
}

export function createLeaseStaging(
  deps: NameDeps,
  driver: Pick<EditDriver, 'request' | 'post'>,
  { timeoutMs, signal }: StagingOptions,
): StagingStore {
  const { view, calls } = deps.editPorts();
  const ids: string[] = [];
  const timeFor = (bytes: number): Ms => timeoutMs + Math.ceil(bytes / bytesPerMsMin);

  const linkOf = (root: CID): Promise<Linked> => linkedOf(root, blockLoader(deps, root));

  function end(): void {
    for (const id of ids.splice(0)) driver.post({ type: 'upload-ended', id });
  }

  async function replicate(
    { name }: StagingTarget,
    linked: Linked,
    upload: Pick<EditUpload, 'id' | 'isLeasedHere' | 'blocks'>,
  ): Promise<Linked> {
    ids.push(upload.id);
    const cid = cidText(linked.cid);
    const copied = driver.request('spread', {
      ...upload,
      name,
      cid,
      withinMs: timeFor(linked.size),
    });
    if (signal.aborted) end();
    signal.addEventListener('abort', end);
    await copied.finally(() => signal.removeEventListener('abort', end));
    return linked;
  }

  async function leaseHere(id: string, cid: CidText, bytes: number): Promise<void> {
    const wantedBy = { upload: id, forMs: timeFor(bytes) + uploadMarginMs };
    await calls.prepare({ to: view.self, request: { cid, blocks: [], wantedBy }, timeoutMs });
  }

  return {
    upload: async (target, entries) => {
      const id = randomUUID();
      const { item, result: isHere } = await deps.add(
        entries,
        addOptionsOf(target),
        async ([root]) => {
          if (root.isHere) await leaseHere(id, root.cid, root.bytes);
          return { commands: [], result: () => root.isHere };
        },
      );
      return replicate(target, await linkOf(parseCid(item.cid, 'cid')), {
        id,
        isLeasedHere: isHere,
      });
    },
    link: async (target, root) => replicate(target, await linkOf(root), { id: randomUUID() }),
    store: (target, { blocks, ...linked }) =>
      replicate(target, linked, { id: randomUUID(), blocks }),
    end: async () => end(),
  };
}
