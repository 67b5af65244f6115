/** Decides a file's media type from its first bytes and its name. */
import { fileTypeFromBuffer } from 'file-type';
import mime from 'mime';
import { decodeText, looksLikeText } from './decode-text.ts';

const textual = /^text\/|[/+](json|xml|yaml|toml|javascript|sql|x-sh|x-tex)$/;

export const hasText = (mediaType: string): boolean =>
  mediaType === 'application/pdf' || textual.test(mediaType);

export async function mediaTypeOf(name: string, head: Uint8Array): Promise<string> {
  const named = mime.getType(name);
  const text = decodeText(head);
  if (text.startsWith('%PDF-')) return 'application/pdf';
  if (!looksLikeText(text)) {
    const found = await fileTypeFromBuffer(head).catch(() => undefined);
    const isMisnamed = named === null || textual.test(named);
    return found?.mime ?? (isMisnamed ? 'application/octet-stream' : named);
  }
  if (named !== null && hasText(named)) return named;
  if (/^\s*<(!doctype html|html)\b/i.test(text)) return 'text/html';
  // Without a known name, such as a pin made by CID. `.ts` would otherwise be video.
  return named === null && /^\s*(\{\s*"|\[\s*[{"])/.test(text) ? 'application/json' : 'text/plain';
}
