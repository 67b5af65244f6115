/** A PDF with one page of text. */
export const pdfOf = (text: string): Buffer => pdfWith(`BT /F1 12 Tf 72 720 Td (${text}) Tj ET`);

/** A PDF with one page, which has this content stream. `filter` is an entry of its dictionary. */
export const pdfWith = (stream: string, filter = ''): Buffer => pdfWithPages([stream], filter);

export function pdfWithPages(streams: readonly string[], filter = ''): Buffer {
  const kids = streams.map((_, at) => `${4 + 2 * at} 0 R`).join(' ');
  const objects = [
    '<< /Type /Catalog /Pages 2 0 R >>',
    `<< /Type /Pages /Kids [${kids}] /Count ${streams.length} >>`,
    '<< /Type /Font /Subtype /Type1 /BaseFont /Helvetica >>',
    ...streams.flatMap((stream, at) => [
      `<< /Type /Page /Parent 2 0 R /MediaBox [0 0 612 792] /Contents ${5 + 2 * at} 0 R /Resources << /Font << /F1 3 0 R >> >> >>`,
      `<< /Length ${stream.length} ${filter}>>\nstream\n${stream}\nendstream`,
    ]),
  ];
  const size = objects.length + 1;
  let body = '%PDF-1.4\n';
  let table = `xref\n0 ${size}\n0000000000 65535 f \n`;
  for (const [at, object] of objects.entries()) {
    table += `${String(body.length).padStart(10, '0')} 00000 n \n`;
    body += `${at + 1} 0 obj\n${object}\nendobj\n`;
  }
  return Buffer.from(
    `${body}${table}trailer\n<< /Size ${size} /Root 1 0 R >>\nstartxref\n${body.length}\n%%EOF\n`,
  );
}
