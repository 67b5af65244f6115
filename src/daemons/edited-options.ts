/**
 * Follows the `daemons` section of the configuration file while the agent runs. A daemon's next
 * start takes the edits that concern it alone. The others also change what the agent does, so they
 * wait for the agent's restart.
 */
import { isDeepStrictEqual } from 'node:util';
import { createMutex } from '#base/system/mutex.ts';
import { type DaemonType, daemonTypes } from '#base/wire/enums.ts';
import { withheldEditTexts } from '#base/wording/daemon-text.ts';
import { listOf } from '#base/words.ts';
import type { DaemonOptions, DaemonsOptions } from './options.ts';

type OptionName = keyof DaemonOptions;

const ofDaemonAlone: readonly OptionName[] = ['binary', 'limits', 'storageMax', 'settings'];

export interface ConfigFile {
  /** Changes with each edit. */
  stamp(): Promise<string | null>;
  /** Throws what a start would refuse. `remember` keeps the section for a start without a file. */
  read(): { readonly daemons: DaemonsOptions; remember(): void };
}

export interface NextOptions {
  readonly options: DaemonOptions;
  /** Describes the edits that a restart of the daemon would not apply. */
  readonly withheld: readonly string[];
}

function nextOf(before: DaemonOptions, edited: DaemonOptions = {}): NextOptions {
  const others = (Object.keys({ ...before, ...edited }) as OptionName[]).filter(
    (name) => !ofDaemonAlone.includes(name) && !isDeepStrictEqual(before[name], edited[name]),
  );
  if (others.length === 0) return { options: edited, withheld: [] };
  return { options: before, withheld: [`${withheldEditTexts.needsAgent} ${listOf(others)}`] };
}

/** `first` is the section with which the agent has started. */
export function followEditedOptions(
  first: DaemonsOptions,
  file: ConfigFile | undefined,
): (type: DaemonType) => Promise<NextOptions> {
  const inTurn = createMutex();
  const taken = new Map<DaemonType, NextOptions>();
  let readStamp: string | null | undefined;

  const known = (type: DaemonType): NextOptions =>
    taken.get(type) ?? { options: first[type] ?? {}, withheld: [] };

  function read(from: ConfigFile): void {
    try {
      const { daemons, remember } = from.read();
      for (const type of daemonTypes) taken.set(type, nextOf(known(type).options, daemons[type]));
      if (daemonTypes.every((type) => known(type).withheld.length === 0)) remember();
    } catch {
      // The cause may quote a secret, and these texts go to every member.
      for (const type of daemonTypes)
        taken.set(type, { ...known(type), withheld: [withheldEditTexts.unusable] });
    }
  }

  return (type) =>
    inTurn(async () => {
      const stamp = await file?.stamp();
      if (file !== undefined && stamp !== readStamp) read(file);
      readStamp = stamp;
      return known(type);
    });
}
