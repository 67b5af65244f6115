/** Loads PDFium, which runs as WebAssembly, and passes values in and out of its memory. */
import { readFile } from 'node:fs/promises';
import { init, type WrappedPdfiumModule } from '@embedpdf/pdfium';

/** The address of one of PDFium's objects; 0 for none. */
export type Handle = number;

/** A function that fills a buffer if it is large enough, and returns the bytes that it needs. */
type Fill = (buffer: Handle, bytes: number) => number;

export interface Pdfium extends WrappedPdfiumModule {
  /** Room for a few numbers that a function returns. */
  readonly scratch: Handle;
  /** The view is outdated once the memory has grown. */
  memory(): Buffer;
  allocate(bytes: number): Handle;
  free(handle: Handle): void;
  bytesOf(fill: Fill): Buffer;
  textOf(fill: Fill, encoding?: 'utf16le' | 'utf8'): string;
}

/** PDFium's memory never shrinks, so an instance that has grown beyond this is not used again. */
const keptBytesMax = 128 * 1024 * 1024;

async function load(): Promise<Pdfium> {
  // The build copies this file beside the bundle.
  const wasmBinary = await readFile(new URL(import.meta.resolve('@embedpdf/pdfium/pdfium.wasm')));
  const library = await init({ wasmBinary });
  library.PDFiumExt_Init();
  const { malloc, free } = library.pdfium.wasmExports;
  const memory = (): Buffer =>
    Buffer.from((library.pdfium as { HEAPU8?: Uint8Array }).HEAPU8?.buffer as ArrayBuffer);

  function allocate(bytes: number): Handle {
    const handle = malloc(Math.max(1, bytes));
    if (handle === 0) throw new Error('it needs too much memory');
    return handle;
  }

  function bytesOf(fill: Fill): Buffer {
    const bytes = fill(0, 0);
    const buffer = allocate(bytes);
    fill(buffer, bytes);
    const copy = Buffer.from(memory().subarray(buffer, buffer + bytes));
    free(buffer);
    return copy;
  }

  const textOf: Pdfium['textOf'] = (fill, encoding = 'utf16le') =>
    bytesOf(fill).toString(encoding).replace(/\0$/, '');
  return { ...library, scratch: allocate(16), memory, allocate, free, bytesOf, textOf };
}

let kept: Pdfium | null = null;

/** After an error, the state of the library is unknown, so the next call loads it again. */
export async function withPdfium<T>(work: (pdfium: Pdfium) => T): Promise<T> {
  const pdfium = kept ?? (await load());
  kept = null;
  const result = work(pdfium);
  if (pdfium.memory().length <= keptBytesMax) kept = pdfium;
  return result;
}
