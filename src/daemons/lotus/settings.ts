/** Turns `daemons.lotus.settings` into variables, flags and file entries for each program. */
import { CauseError } from '../cause.ts';

export type Program = 'lotus' | 'forest';
export type Flags = Readonly<Record<string, unknown>>;

export interface Settings {
  readonly env: Readonly<Record<string, string>>;
  readonly flags: Flags;
  /** Entries of Forest's configuration file, by their dotted names. */
  readonly file: Readonly<Record<string, unknown>>;
}

/** Forest's flags that take `true` or `false`. Its other switches take no value. */
const forestBooleans = new Set(['rpc', 'kademlia', 'mdns', 'skip-load', 'encrypt-keystore']);

const isScalar = (value: unknown): boolean => typeof value !== 'object';

/** Names in capitals are variables, names with a dot go into Forest's file, others are flags. */
export function lotusSettingsOf(program: Program, given: Flags = {}): Settings {
  const env: Record<string, string> = {};
  const flags: Record<string, unknown> = {};
  const file: Record<string, unknown> = {};
  for (const [name, value] of Object.entries(given)) {
    const refusal = (why: string) =>
      new CauseError('bad-config', `daemons.lotus.settings: '${name}' ${why}`);
    if (![value].flat().every(isScalar))
      throw refusal(`takes a text, a number, true, false or a list; got ${JSON.stringify(value)}`);
    if (!/^\w[\w.-]*$/.test(name)) throw refusal('is not a name; write flags without the dashes');
    if (name === 'LOTUS_PATH') throw refusal('is set by the agent; use daemons.lotus.folder');
    if (/^[A-Z0-9_]+$/.test(name)) env[name] = String(value);
    else if (!name.includes('.')) flags[name] = value;
    else if (program === 'lotus') {
      const variable = `LOTUS_${name.replaceAll('.', '_').toUpperCase()}`;
      throw refusal(`has a dot, which only Forest takes; use ${variable} or Lotus's config.toml`);
    } else if (name === 'client.snapshot_path') flags['import-snapshot'] = value;
    else file[name] = value;
  }
  return { env, flags, file };
}

/**
 * Joins each value to its flag. Lotus reads `--name false` as true and ignores all later flags, and
 * Forest takes a separate negative number for a flag.
 */
export function argumentsOf(program: Program, flags: Flags): string[] {
  return Object.entries(flags).flatMap(([name, values]) =>
    [values].flat().flatMap((value) => {
      const text = String(value);
      const isSwitch =
        program === 'forest' && !forestBooleans.has(name) && /^(true|false)$/.test(text);
      if (!isSwitch) return [`--${name}=${text}`];
      return text === 'true' ? [`--${name}`] : [];
    }),
  );
}
