// Copies PDF.js's character maps beside the bundle. A PDF with CJK fonts gives no text without them.
import { cpSync, existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

export function copyCMaps(root, outdir) {
  const from = join(root, 'node_modules/pdfjs-dist');
  const to = join(outdir, 'node_modules/pdfjs-dist');
  const manifestOf = (folder) => readFileSync(join(folder, 'package.json'), 'utf8');
  if (existsSync(join(to, 'package.json')) && manifestOf(to) === manifestOf(from)) return;
  for (const name of ['cmaps', 'LICENSE', 'package.json'])
    cpSync(join(from, name), join(to, name), { recursive: true });
}
