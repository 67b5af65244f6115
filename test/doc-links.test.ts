/** Checks that the relative links of the manual lead to a file, and their anchors to a heading. */
import { existsSync, globSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { marked, type Token } from 'marked';
import { expect, test } from 'vitest';

const root = join(import.meta.dirname, '..');

interface Page {
  readonly links: string[];
  readonly anchors: Set<string>;
}

function plainText(token: Token): string {
  if ('tokens' in token && token.tokens) return token.tokens.map(plainText).join('');
  return 'text' in token ? token.text : '';
}

/** The anchors are GitHub's, which numbers a heading that repeats. */
function parsePage(markdown: string): Page {
  const page: Page = { links: [], anchors: new Set() };
  marked.walkTokens(marked.lexer(markdown), (token) => {
    if (token.type === 'link' || token.type === 'image') page.links.push(token.href);
    if (token.type !== 'heading') return;
    const words = plainText(token).replace(/[^\p{L}\p{N} _-]/gu, '');
    const slug = words.toLowerCase().replaceAll(' ', '-');
    let anchor = slug;
    for (let repeat = 1; page.anchors.has(anchor); repeat++) anchor = `${slug}-${repeat}`;
    page.anchors.add(anchor);
  });
  return page;
}

function brokenLinks(pages: ReadonlyMap<string, Page>): string[] {
  function resolves(from: string, link: string): boolean {
    if (URL.canParse(link)) return true;
    const [file, anchor] = link.split('#').map(decodeURIComponent);
    const target = file ? join(dirname(from), file) : from;
    if (anchor === undefined) return existsSync(join(root, target));
    return pages.get(target)?.anchors.has(anchor) ?? false;
  }
  return [...pages].flatMap(([path, { links }]) =>
    links.filter((link) => !resolves(path, link)).map((link) => `${path}: ${link}`),
  );
}

test('every relative link and anchor resolves', () => {
  const paths = globSync(['*.md', 'docs/**/*.md', '{config,test}/{,*/}README.md'], { cwd: root });
  const read = (path: string): Page => parsePage(readFileSync(join(root, path), 'utf8'));
  expect(paths).toContain('docs/concepts.md');
  expect(brokenLinks(new Map(paths.map((path) => [path, read(path)])))).toEqual([]);
});

test('a missing file or heading is found, also in a table', () => {
  const page = parsePage('# A `b`?\n# A b\n\n| [x](#a-b-1) |\n|---|\n| [y](#c) [z](none.md) |');
  expect(brokenLinks(new Map([['a.md', page]]))).toEqual(['a.md: #c', 'a.md: none.md']);
});
