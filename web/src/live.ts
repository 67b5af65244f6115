/** Keeps data current by polling. After a failure the last data stays, with its age. */
import { useEffect, useState } from 'preact/hooks';
import { type ApiError, get } from './api.ts';

export interface Live<T> {
  readonly data: T | null;
  /** When `data` arrived. */
  readonly atMs: number;
  /** Why the last request failed, or null. */
  readonly error: ApiError | null;
}

const refreshes = new EventTarget();

/** Reloads everything on the page now. */
export const refresh = (): void => void refreshes.dispatchEvent(new Event('refresh'));

document.addEventListener('visibilitychange', refresh);

/** Calls `load` again `everyMs` after each answer, and starts over when `key` changes. */
export function usePolled<T>(
  key: string | null,
  everyMs: number,
  load: (last: T | null) => Promise<T>,
): Live<T> {
  const nothing = { key, data: null, atMs: 0, error: null };
  const [state, setState] = useState<Live<T> & { key: string | null }>(nothing);
  useEffect(() => {
    if (key === null) return undefined;
    let now: typeof state = nothing;
    let timer: ReturnType<typeof setTimeout> | undefined;
    /** Only the newest request counts. */
    let round = 0;
    async function poll(): Promise<void> {
      clearTimeout(timer);
      const mine = ++round;
      const next = await load(now.data).then(
        (data) => ({ key, data, atMs: Date.now(), error: null }),
        (error: ApiError) => ({ ...now, error }),
      );
      if (mine !== round) return;
      now = next;
      setState(now);
      // Without the token, asking again is pointless. Entering one refreshes.
      if (!document.hidden && now.error?.status !== 401) timer = setTimeout(poll, everyMs);
    }
    void poll();
    refreshes.addEventListener('refresh', poll);
    return () => {
      round = -1;
      clearTimeout(timer);
      refreshes.removeEventListener('refresh', poll);
    };
  }, [key, everyMs]);
  return state.key === key ? state : nothing;
}

export const useLive = <T>(url: string | null, everyMs = 2000): Live<T> =>
  usePolled(url, everyMs, () => get<T>(url ?? ''));

/** The time, updated every second. */
export function useNow(): number {
  const [, setTick] = useState(0);
  useEffect(() => {
    const timer = setInterval(() => setTick(Date.now()), 1000);
    return () => clearInterval(timer);
  }, []);
  return Date.now();
}
