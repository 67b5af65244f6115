// Copies PDFium's WebAssembly file beside the bundle, which has only the code that loads it.
import { cpSync, existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

export function copyPdfium(root, outdir) {
  const from = join(root, 'node_modules/@embedpdf/pdfium');
  const to = join(outdir, 'node_modules/@embedpdf/pdfium');
  const manifestOf = (folder) => readFileSync(join(folder, 'package.json'), 'utf8');
  if (existsSync(join(to, 'package.json')) && manifestOf(to) === manifestOf(from)) return;
  for (const name of ['dist/pdfium.wasm', 'LICENSE', 'LICENSE.pdfium', 'package.json'])
    cpSync(join(from, name), join(to, name));
}
