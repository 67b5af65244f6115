/** The pages that the gateway writes itself. Stored text is escaped, and they need no script. */
import type { CID } from 'multiformats/cid';

const entriesMax = 10_000;

const download = '<p><a href="?format=zip">Download all as a ZIP file</a></p>\n';

const escaped = (text: string): string =>
  text.replace(/[&<>"']/g, (one) => `&#${one.charCodeAt(0)};`);

const pageOf = (title: string, body: string): string => `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width">
<meta name="color-scheme" content="light dark">
<title>${escaped(title)}</title>
<style>
body { font-family: system-ui, sans-serif; margin: 2rem; overflow-wrap: anywhere }
h1 { font-size: 1.1rem }
th, td { padding: 0.2rem 2rem 0.2rem 0; text-align: left }
pre { white-space: pre-wrap }
</style>
<h1>${escaped(title)}</h1>
${body}
</html>
`;

/** `./` keeps a name such as `javascript:x` from being read as a URL. */
function rowOf(name: string, cid: CID): string {
  const link = `./${escaped(encodeURIComponent(name.toWellFormed()))}`;
  return `<tr><td><a href="${link}"><bdi>${escaped(name)}</bdi></a><td><code>${cid}</code>\n`;
}

export async function folderPage(
  path: string,
  hasParent: boolean,
  entries: AsyncIterable<{ readonly name: string; readonly cid: CID }>,
): Promise<string> {
  const found: { name: string; cid: CID }[] = [];
  for await (const entry of entries) if (found.push(entry) > entriesMax) break;
  const note =
    found.length > entriesMax
      ? `<p>Only ${entriesMax} entries are shown. The download has all.</p>\n`
      : '';
  const rows = found
    .slice(0, entriesMax)
    .sort((a, b) => (a.name < b.name ? -1 : 1))
    .map(({ name, cid }) => rowOf(name, cid));
  const parent = hasParent ? '<tr><td><a href="../">..</a><td>\n' : '';
  const table = `<table>\n<tr><th>Name<th>CID\n${parent}${rows.join('')}</table>`;
  return pageOf(`Index of ${path}`, download + note + table);
}

/** A dag-cbor or dag-json block, given as dag-json. */
export const documentPage = (path: string, json: string): string =>
  pageOf(path, `<p><a href="?format=raw">Download the block</a></p>\n<pre>${escaped(json)}</pre>`);
