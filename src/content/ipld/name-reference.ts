/** Parses `@NAME[:VERSION][/path]`, which stands for a name's version wherever a CID is taken. */
import type { LogIndex } from '#base/brand.ts';
import { wrongField } from '#base/problem-error.ts';
import { cidOf } from './cid-reference.ts';

/** A DNS label, so that a name can be a subdomain. */
export const namePattern = /^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/;
export const takesName = 'It takes 1 to 63 lower-case letters, digits and inner hyphens';

export interface NameReference {
  readonly name: string;
  /** Empty, or with its first slash. */
  readonly path: string;
}

export const isName = (text: string): boolean => namePattern.test(text);

export const isNameReference = (text: string): boolean => text.trimStart().startsWith('@');

export interface VersionReference extends NameReference {
  /** Undefined for the current version. */
  readonly version: LogIndex | undefined;
}

const takesVersion = "It takes a number from 'bellwether name history', as in @NAME:41/path";

/** null unless the text is a valid reference. A pin's name may begin with `@` too. */
export function asVersionReference(text: string): VersionReference | null {
  const [, name = '', version, path = ''] = /^@([^/:]+)(?::(\d{1,15}))?(\/.*)?$/s.exec(text) ?? [];
  if (!isName(name)) return null;
  return { name, version: version === undefined ? undefined : Number(version), path };
}

/** null for text that does not begin with `@`. Throws `bad-request` if no valid name follows. */
export function versionReferenceOf(text: string): VersionReference | null {
  if (!isNameReference(text)) return null;
  const [first = '', ...below] = text.trimStart().split('/');
  const reference = asVersionReference([first.trimEnd(), ...below].join('/'));
  if (reference !== null) return reference;
  const [name = '', version] = first.slice(1).trimEnd().split(/:(.*)/s);
  throw isName(name)
    ? wrongField('version', version, takesVersion)
    : wrongField('name', name, takesName);
}

/** Like `versionReferenceOf`, where only the current version makes sense, as in an edit. */
export function nameReferenceOf(text: string): NameReference | null {
  const reference = versionReferenceOf(text);
  if (reference === null) return null;
  const { name, version, path } = reference;
  if (version === undefined) return { name, path };
  throw wrongField(
    'name',
    `${name}:${version}`,
    'It takes no version here; a version can only be read or copied',
  );
}

/** The canonical CID, or the reference for the agent to resolve. Throws `bad-request`. */
export const cidOrName = (text: string): string =>
  versionReferenceOf(text) === null ? cidOf(text) : text;
