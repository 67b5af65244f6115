/**
 * Carries the access check of an HTTP request to each proposal that its handler makes, however deep
 * and however late. A token may be revoked while an upload runs or a change waits for a leader.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import type { Ms } from '#base/brand.ts';

/**
 * Rejects if the caller may no longer make changes, or if that is unknown after the timeout.
 * Without a timeout it does not ask the leader, and may miss a recent revocation.
 */
export type CallerCheck = (timeoutMs?: Ms) => Promise<void>;

const current = new AsyncLocalStorage<{ check: CallerCheck | null }>();

/** Timers inherit the context and may outlive the request, so the check ends with `handle`. */
export async function withCallerCheck<T>(check: CallerCheck, handle: () => T): Promise<Awaited<T>> {
  const context: { check: CallerCheck | null } = { check };
  try {
    return await current.run(context, handle);
  } finally {
    context.check = null;
  }
}

/** null for the agent's own work, and for the node's own token, which cannot be revoked. */
export const currentCallerCheck = (): CallerCheck | null => current.getStore()?.check ?? null;
