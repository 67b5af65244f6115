/**
 * Decodes text that must not change on the way: UTF-8, or UTF-16 with a byte order mark, as Windows
 * PowerShell writes it.
 */
import { getBOMEncoding } from '@exodus/bytes/encoding-lite.js';
import { AgentError } from '../error.ts';

type Decode = (bytes?: Uint8Array, options?: { stream: boolean }) => string;

function decoderFor(start: Uint8Array, what: string): Decode {
  const decoder = new TextDecoder(getBOMEncoding(start) ?? 'utf-8', { fatal: true });
  return (...part) => {
    try {
      return decoder.decode(...part);
    } catch (cause) {
      throw new AgentError('bad-request', `${what} is not UTF-8; save it in that encoding`, {
        cause,
      });
    }
  };
}

/** Throws `bad-request` for other bytes. */
export const savedText = (bytes: Uint8Array, what: string): string =>
  decoderFor(bytes, what)(bytes);

/** The same for a stream. */
export async function* savedTextOf(source: AsyncIterable<Uint8Array>): AsyncGenerator<string> {
  let decode: Decode | undefined;
  for await (const chunk of source) {
    decode ??= decoderFor(chunk, 'the input');
    yield decode(chunk, { stream: true });
  }
  yield `${decode?.() ?? ''}\n`;
}
