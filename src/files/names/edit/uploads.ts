/**
 * Brings large content to a name's holders before its edit waits for its turn, so that a large or
 * slow upload delays no other edit. The holders keep it on a lease until the edit has ended.
 */
import type { CidText, Ms, PeerId } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import { errorCodeOf } from '#base/wire/encoding/frame.ts';
import type { EditRefusal } from '#base/wire/files/edit-message.ts';
import type { Prepare } from '#base/wire/files/edit-protocol.ts';
import { attempt, type Procedure } from '#replication/machine/runtime.ts';
import { isContentAtFault } from './answers.ts';
import type { EditContext, EditUpload } from './api.ts';
import { type Replicator, silentMs } from './copies.ts';
import { placeNextState } from './holders.ts';
import type { Shortages } from './shortages.ts';

const retryMs: Ms = 500;
/** If the forwarder dies, the lease of an upload ends this long after its timeout. */
export const uploadMarginMs: Ms = 60_000;
const renewMs: Ms = uploadMarginMs / 3;

export interface Uploads {
  spread(upload: EditUpload): Procedure<null>;
  end(id: string): void;
}

export function createUploads(
  context: EditContext,
  replicator: Replicator,
  shortages: Shortages,
): Uploads {
  const { runtime, query, self } = context;
  const running = new Map<string, CidText>();

  /** The edit's later files may take any time, under the send limit or from a slow client. */
  function* renew(id: string, request: Prepare, to: PeerId): Procedure {
    for (;;) {
      yield* runtime.sleep(renewMs);
      if (!running.has(id)) return;
      // The edit finds out whether the copy is still there.
      yield* attempt(runtime.call('prepare', { to, request, timeoutMs: renewMs }));
    }
  }

  function* spread(upload: EditUpload): Procedure<null> {
    const { id, name, cid, withinMs, isLeasedHere, blocks = [] } = upload;
    const sinceMs = runtime.nowMs();
    let deadlineMs = sinceMs + withinMs;
    const keepWaiting = (): boolean => running.has(id) && runtime.nowMs() < deadlineMs;
    const request = { cid, blocks: [], wantedBy: { upload: id, forMs: withinMs + uploadMarginMs } };
    let earlier: EditRefusal | null = null;
    running.set(id, cid);
    for (;;) {
      const base = yield* query('edits.base', { name });
      const { holders } = yield* placeNextState(context, name, base);
      if (!running.has(id)) throw new AgentError('stopped', 'the upload has ended');
      const begunMs = runtime.nowMs();
      const copies = yield* replicator.replicate({
        stream: id,
        request: { ...request, blocks },
        holders,
        keepWaiting,
      });
      if ('confirmed' in copies) {
        for (const to of new Set([...copies.confirmed, ...(isLeasedHere ? [self] : [])]))
          runtime.spawn('the lease of an upload was not renewed', renew(id, request, to));
        return null;
      }
      // A try that the deadline has cut short knows nothing of the holders.
      const isCut = !keepWaiting() && runtime.nowMs() - begunMs < silentMs;
      const refusal: EditRefusal = (isCut && earlier) || copies.refusal;
      const { code, message } = refusal;
      earlier = refusal;
      if (!keepWaiting() && running.has(id) && replicator.hasAdvanced(id, deadlineMs - withinMs)) {
        deadlineMs = runtime.nowMs() + withinMs;
        // The next round renews the holders' leases.
        if (isLeasedHere)
          yield* runtime.call('prepare', { to: self, request, timeoutMs: withinMs });
      }
      if (copies.isFinal || !keepWaiting()) {
        const isShort = running.has(id) && !isContentAtFault(copies);
        if (isShort) shortages.note(name, base, refusal, sinceMs);
        throw new AgentError(errorCodeOf(code), message);
      }
      yield* runtime.sleep(Math.min(retryMs, deadlineMs - runtime.nowMs()));
    }
  }

  function end(id: string): void {
    const cid = running.get(id);
    if (cid === undefined) return;
    running.delete(id);
    for (const to of new Set([self, ...replicator.close(id)])) {
      // A holder that misses this keeps the copy until the lease ends.
      const call = attempt(runtime.call('endUpload', { to, request: { cid, upload: id } }));
      runtime.spawn('the end of an upload was not sent', call);
    }
  }

  return { spread, end };
}
