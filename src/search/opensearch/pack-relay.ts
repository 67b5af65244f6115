/**
 * Lets the OpenSearch process read packs, which only the agent can fetch. A child cannot call its
 * parent, so the agent keeps a call open that returns the next CID that is wanted.
 */
import type { CidText } from '#base/brand.ts';
import { AgentError, errorText } from '#base/error.ts';
import type { CallContext } from '#base/system/call-server.ts';
import type { Calls } from '#base/system/caller.ts';
import type { ReadPack } from '../packs/pack-store.ts';

export interface RelayFunctions {
  nextWanted(this: Pick<CallContext, 'signal'>): Promise<CidText>;
  /** Text is the reason why the pack cannot be read. */
  supply(cid: CidText, pack: Uint8Array | string): void;
}

function untilAborted<T>(promise: Promise<T>, signal: AbortSignal): Promise<T> {
  return new Promise((resolve, reject) => {
    const abort = (): void => reject(signal.reason);
    if (signal.aborted) abort();
    signal.addEventListener('abort', abort, { once: true });
    promise.then(resolve, reject).finally(() => signal.removeEventListener('abort', abort));
  });
}

/** The child's side. */
export function createPackRelay(): {
  readonly functions: RelayFunctions;
  read(cid: CidText, signal: AbortSignal): Promise<Uint8Array>;
} {
  const wanted = new Map<CidText, PromiseWithResolvers<Uint8Array>>();
  let change = Promise.withResolvers<void>();
  return {
    read: (cid, signal) => {
      const reading = wanted.get(cid) ?? Promise.withResolvers();
      wanted.set(cid, reading);
      change.resolve();
      change = Promise.withResolvers();
      return untilAborted(reading.promise, signal);
    },
    functions: {
      async nextWanted() {
        for (;;) {
          const [cid] = wanted.keys();
          if (cid !== undefined) return cid;
          await untilAborted(change.promise, this.signal);
        }
      },
      supply: (cid, pack) => {
        if (typeof pack === 'string') wanted.get(cid)?.reject(new AgentError('unavailable', pack));
        else wanted.get(cid)?.resolve(pack);
        wanted.delete(cid);
      },
    },
  };
}

/** The agent's side: supplies packs until `call` has settled. */
export async function supplyingPacks<T>(
  child: Calls<RelayFunctions>,
  read: ReadPack,
  call: Promise<T>,
): Promise<T> {
  const ended = new AbortController();
  const how = { signal: ended.signal };
  const supply = async (): Promise<never> => {
    for (;;) {
      const cid = await child.callWith(how, 'nextWanted');
      await child.callWith(how, 'supply', cid, await read(cid).catch(errorText));
    }
  };
  try {
    return await Promise.race([call, supply()]);
  } finally {
    ended.abort();
  }
}
