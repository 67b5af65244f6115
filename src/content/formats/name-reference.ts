import { wrongField } from '../../base/problem-error.ts';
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

/** null for text that does not begin with `@`. Throws `bad-request` if no valid name follows. */
export function nameReferenceOf(text: string): NameReference | null {
  if (!isNameReference(text)) return null;
  const [first = '', ...below] = text.trimStart().slice(1).split('/');
  const name = first.trimEnd();
  if (!isName(name)) throw wrongField('name', name, takesName);
  return { name, path: below.map((segment) => `/${segment}`).join('') };
}

/** The canonical CID, or the reference for the agent to resolve. Throws `bad-request`. */
export const cidOrName = (text: string): string =>
  nameReferenceOf(text) === null ? cidOf(text) : text;
