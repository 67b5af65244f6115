/**
 * Notes the names whose writes get too few copies on this node, for the incident `writes-refused`.
 * A shortage ends with the name's next version, whichever node commits that, or once no write has
 * met it for a while.
 */
import type { LogIndex, Ms } from '#base/brand.ts';
import type { EditRefusal } from '#base/wire/files/edit-message.ts';
import type { EditBase } from '#cluster/catalog/names/query-edits.ts';
import { attempt, type Procedure } from '#replication/machine/runtime.ts';
import type { EditContext, Shortage } from './api.ts';

/** A stand-in for a small name, or a holder that restarts, takes less. */
const shownAfterMs: Ms = 10_000;
const lastsMs: Ms = 60_000;
const watchEveryMs: Ms = 1000;
const namesMax = 1000;

interface Noted {
  /** The name's version, or 0 if it does not exist. */
  readonly version: LogIndex;
  readonly sinceMs: Ms;
  lastMs: Ms;
  refusal: EditRefusal;
  isShown: boolean;
}

export interface Shortages {
  /** A write has lacked copies from `sinceMs` until now. */
  note(name: string, base: EditBase, refusal: EditRefusal, sinceMs: Ms): void;
  /** The holders have stored a state, or have failed only because of its content. */
  clear(name: string): void;
  shown(): Shortage[];
}

const versionOf = ({ record }: EditBase): LogIndex => record?.versions[0].version ?? 0;

export function createShortages({ runtime, query }: EditContext): Shortages {
  const noted = new Map<string, Noted>();

  const isRecent = ({ lastMs }: Noted): boolean => runtime.nowMs() - lastMs < lastsMs;

  function* watch(name: string, own: Noted): Procedure {
    while (noted.get(name) === own && isRecent(own)) {
      yield* runtime.sleep(watchEveryMs);
      const base = yield* attempt(query('edits.base', { name }));
      if (base.ok && versionOf(base.value) !== own.version) break;
    }
    if (noted.get(name) === own) noted.delete(name);
  }

  function note(name: string, base: EditBase, refusal: EditRefusal, sinceMs: Ms): void {
    const version = versionOf(base);
    const lastMs = runtime.nowMs();
    const earlier = noted.get(name);
    const goesOn = earlier?.version === version && isRecent(earlier);
    const own = goesOn ? earlier : { version, sinceMs, lastMs, refusal, isShown: false };
    if (earlier === undefined && noted.size >= namesMax) noted.clear();
    noted.set(name, own);
    own.lastMs = lastMs;
    own.refusal = refusal;
    if (own.isShown || lastMs - own.sinceMs < shownAfterMs) return;
    own.isShown = true;
    runtime.spawn('a lack of holders was not watched', watch(name, own));
  }

  return {
    note,
    clear: (name) => void noted.delete(name),
    shown: () =>
      [...noted].flatMap(([name, { isShown, refusal }]) => (isShown ? { name, refusal } : [])),
  };
}
