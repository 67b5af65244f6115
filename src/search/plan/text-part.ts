/** Cuts the requested part out of the text that was extracted from a file. */
import { AgentError } from '#base/error.ts';
import type { TextPart, TextQuery } from '../api.ts';
import { nodeOf } from './links.ts';

export function textPartOf(
  { cid, path, offset, length }: TextQuery,
  file: { readonly mediaType: string; readonly isPlain?: boolean | undefined } | undefined,
  sections: readonly string[],
): TextPart {
  if (file === undefined || sections.length === 0)
    throw new AgentError('not-found', `no text has been extracted from ${nodeOf(cid, path)}`);
  const { mediaType, isPlain = mediaType !== 'application/pdf' } = file;
  const all = sections.join('');
  const splitsPair = (all.codePointAt(offset + length - 1) ?? 0) > 0xffff;
  const end = offset + length + Number(splitsPair);
  return {
    mediaType,
    isPlain,
    characters: all.length,
    text: all.slice(offset, end).toWellFormed(),
    nextOffset: end < all.length ? end : null,
  };
}
