/** Aborts a wait for content after a period without progress, whatever its total duration. */
import type { Ms } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';

export interface StallGuard {
  /** Aborted by the guard with `timeout`, or by the outer signal with its reason. */
  readonly controller: AbortController;
  moved(): void;
  end(): void;
}

/** An abort signal that fires when nothing of `what` has moved for `stallMs`. */
export function createStallGuard(what: string, stallMs: Ms, outer: AbortSignal): StallGuard {
  const controller = new AbortController();
  const onOuter = (): void => controller.abort(outer.reason);
  const expire = (): void => {
    controller.abort(
      new AgentError('timeout', `nothing of ${what} arrived for ${Math.round(stallMs)} ms`),
    );
  };
  const timer = setTimeout(expire, stallMs);
  if (outer.aborted) onOuter();
  outer.addEventListener('abort', onOuter);
  return {
    controller,
    moved: () => void timer.refresh(),
    end: () => {
      clearTimeout(timer);
      outer.removeEventListener('abort', onOuter);
    },
  };
}
