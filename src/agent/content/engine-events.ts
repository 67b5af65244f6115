/** Passes on what the content engine reports. */

import type { EmitEvent } from '#base/wire/event.ts';
import type { RefusalLog } from '#cluster/trust/refusal-log.ts';
import type { ReportedEvent } from '#content/thread/embedded-engine.ts';

/** Routes the content engine's refusals to the refusal log, and the rest to the event log. */
export function engineEvents(
  refusalLog: RefusalLog,
  event: EmitEvent,
): (engineEvent: ReportedEvent) => void {
  return (engineEvent) => {
    if (engineEvent.type === 'content-stranger') {
      refusalLog.refused({ host: 'content', ...engineEvent.last }, engineEvent.count);
      return;
    }
    if (engineEvent.type === 'content-damage') {
      // The repair of a block may fail, so the store reports it once it has read the block back.
      const { what, detail } = engineEvent.damage;
      if (what === 'block') event('damage-found', { what, detail });
      else event('damage-repaired', { what, detail });
      return;
    }
    const { type, ...data } = engineEvent;
    event(type, data);
  };
}
