/** Modes and times as kubo and its clients exchange them. A mode is Go's `FileMode`. */
import { type Attributes, attributesOfEntry, mtimeOfParts } from '#content/ipld/attributes.ts';
import type { Entry } from '#content/ipld/resolve-path.ts';
import { malformed } from './options.ts';

export const goModes = { directory: 2 ** 31, symlink: 2 ** 27 } as const;
/** Setuid, setgid and the sticky bit. */
const specialBits = [
  { posix: 0o4000, go: 2 ** 23 },
  { posix: 0o2000, go: 2 ** 22 },
  { posix: 0o1000, go: 2 ** 20 },
] as const;
type Notation = keyof (typeof specialBits)[number];

const converted = (mode: number, from: Notation, to: Notation): number =>
  specialBits.reduce((sum, bit) => (mode & bit[from] ? sum + bit[to] : sum), mode & 0o777);

/** Which attributes of an upload are stored. */
export type Preserved = Readonly<Record<keyof Attributes, boolean>>;

/** Clients append them to the name of a part's field, as a query. */
export function attributesOfField(field: string, preserved: Preserved): Attributes | undefined {
  const query = new URLSearchParams(field.replace(/^[^?]*/, ''));
  function read(name: string, pattern: RegExp): string | null {
    const text = query.get(name);
    if (text === null || pattern.test(text)) return text;
    throw malformed(`a file's ${name} must match ${pattern.source}, and is ${text.slice(0, 40)}`);
  }
  const octal = preserved.mode ? read('mode', /^[0-7]{1,12}$/) : null;
  const mode = converted(Number.parseInt(octal ?? '0', 8), 'go', 'posix') || undefined;
  const seconds = preserved.mtime ? read('mtime', /^-?\d{1,12}$/) : null;
  if (seconds === null) return mode === undefined ? undefined : { mode };
  return { mode, mtime: mtimeOfParts(BigInt(seconds), Number(read('mtime-nsecs', /^\d{1,9}$/))) };
}

/** The fields of a link in `ls`. Go's clients read only years of four digits. */
export function listedAttributes(entry: Entry): { Mode?: number; ModTime?: string } {
  const { mode } = attributesOfEntry(entry) ?? {};
  const { secs, nsecs = 0 } = ('unixfs' in entry && entry.unixfs.mtime) || {};
  const type = entry.type === 'directory' ? goModes.directory : 0;
  const [second] = /^\d{4}-[^.]+/.exec(new Date(Number(secs) * 1000).toJSON() ?? '') ?? [];
  const fraction = `.${`${nsecs}`.padStart(9, '0')}`.replace(/\.?0*$/, '');
  return {
    ...(mode !== undefined && { Mode: type + converted(mode, 'posix', 'go') }),
    ...(second !== undefined && { ModTime: `${second}${fraction}Z` }),
  };
}
