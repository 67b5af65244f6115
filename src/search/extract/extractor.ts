/**
 * Reads a file's text through the extraction process, one file at a time so that it fails alone.
 */
import { asAgentError } from '#base/error.ts';
import { childMegabytes } from '#base/system/cgroup.ts';
import { createChildService } from '#base/system/child-service.ts';
import { createMutex } from '#base/system/mutex.ts';
import { workerFile } from '#base/worker-file.ts';
import type { Span } from '#content/api.ts';
import type { ExtractFunctions } from './extract-process.ts';
import type { Extracted } from './extract-text.ts';
import { extractMegabytesMax, extractMsMax, sniffedBytes } from './limits.ts';

export interface SourceFile {
  readonly name: string;
  readonly bytes: number;
  read(span?: Span): AsyncIterable<Uint8Array>;
}

export interface FileText extends Extracted {
  /** Why the text could not be extracted, or null. */
  readonly error: string | null;
  /** Why a file that has no error gave no text, or null. */
  readonly whyNoText: string | null;
}

export interface Extractor {
  /** Throws only if the bytes cannot be read or the process fails, which a retry may cure. */
  extract(file: SourceFile): Promise<FileText>;
  stop(): Promise<void>;
}

/** Files up to this size are read in one go, and several at a time. */
const smallBytesMax = 256 * 1024;

/** Reads into one buffer. A list of the pieces would be many times larger if they are tiny. */
async function bytesOf(file: SourceFile, span?: Span): Promise<Buffer> {
  const bytes = Buffer.alloc(span?.length ?? file.bytes);
  let filled = 0;
  for await (const piece of file.read(span)) {
    const fitting = piece.subarray(0, bytes.length - filled);
    bytes.set(fitting, filled);
    filled += fitting.length;
    if (fitting.length < piece.length) break; // its folder understates its size
  }
  return bytes.subarray(0, filled);
}

function whyEmpty(file: SourceFile, mediaType: string): string {
  if (file.bytes === 0) return 'the file is empty';
  if (mediaType !== 'application/pdf') return 'the file holds no text';
  return 'the PDF holds no text; scanned pages are not read';
}

export function createExtractor(fileBytesMax: number): Extractor {
  const child = createChildService<ExtractFunctions>({
    name: 'text extraction',
    file: workerFile('extract-process', import.meta.url),
    idleMs: 30_000,
    callMsMax: extractMsMax,
    megabytesMax: childMegabytes(extractMegabytesMax, 0.2),
  });
  const alone = createMutex();

  async function textOf(file: SourceFile, head: Buffer): Promise<FileText> {
    const start = head.subarray(0, sniffedBytes);
    const { mediaType, hasText } = await child.call('identify', file.name, start);
    const nothing = { mediaType, isPlain: false, sections: [], links: [], unread: null };
    const failed = (error: string): FileText => ({ ...nothing, error, whyNoText: null });
    if (!hasText)
      return { ...nothing, error: null, whyNoText: `no text is read from the type ${mediaType}` };
    if (file.bytes > fileBytesMax)
      return failed(`the file has ${file.bytes} bytes; index.fileBytesMax is ${fileBytesMax}`);
    const bytes = head.length === file.bytes ? head : await bytesOf(file);
    try {
      const extracted = await child.call('extract', bytes, mediaType);
      if (extracted.sections.length > 0) return { ...extracted, error: null, whyNoText: null };
      const whyNoText = extracted.unread ?? whyEmpty(file, mediaType);
      return { ...extracted, unread: null, error: null, whyNoText };
    } catch (thrown) {
      const { code, message } = asAgentError(thrown);
      if (code === 'stopped' || code === 'unavailable') throw thrown;
      return failed(message);
    }
  }

  return {
    extract: async (file) => {
      const span = file.bytes <= smallBytesMax ? undefined : { offset: 0, length: sniffedBytes };
      const head = await bytesOf(file, span);
      return alone(() => textOf(file, head));
    },
    stop: child.stop,
  };
}
