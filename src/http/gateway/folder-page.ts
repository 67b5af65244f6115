/** The HTML listing of a folder. Names are escaped, and the page needs no script. */
import type { CID } from 'multiformats/cid';

const entriesMax = 10_000;

const escaped = (text: string): string =>
  text.replace(/[&<>"']/g, (one) => `&#${one.charCodeAt(0)};`);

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
      ? `<p>Only ${entriesMax} entries are shown. <code>bellwether get</code> downloads all.</p>\n`
      : '';
  const rows = found
    .slice(0, entriesMax)
    .sort((a, b) => (a.name < b.name ? -1 : 1))
    .map(({ name, cid }) => rowOf(name, cid));
  return `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width">
<meta name="color-scheme" content="light dark">
<title>${escaped(path)}</title>
<style>
body { font-family: system-ui, sans-serif; margin: 2rem; overflow-wrap: anywhere }
h1 { font-size: 1.1rem }
th, td { padding: 0.2rem 2rem 0.2rem 0; text-align: left }
</style>
<h1>Index of ${escaped(path)}</h1>
${note}<table>
<tr><th>Name<th>CID
${hasParent ? '<tr><td><a href="../">..</a><td>\n' : ''}${rows.join('')}</table>
</html>
`;
}
