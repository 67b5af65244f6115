/** Small zipped documents. */
import { strToU8, zipSync } from 'fflate';

export const zipOf = (parts: Record<string, string | Uint8Array>): Buffer =>
  Buffer.from(
    zipSync(
      Object.fromEntries(
        Object.entries(parts).map(([name, part]) => [
          name,
          typeof part === 'string' ? strToU8(part) : part,
        ]),
      ),
    ),
  );

export const relation = (type: string, target: string): string =>
  `<Relationship Id="${type}" Type="x/${type}" Target="${target}"/>`;

export const docx = (text: string, more: Record<string, string | Uint8Array> = {}): Buffer =>
  zipOf({
    'word/document.xml': `<w:p><w:t>${text}</w:t></w:p>`,
    '_rels/.rels': relation('officeDocument', 'word/document.xml'),
    ...more,
  });
