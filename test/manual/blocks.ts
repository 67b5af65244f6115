/**
 * Reads the shell blocks of a page of the manual. Every `sh` block is run, unless the comment
 * `<!-- not run: REASON -->` precedes it. After `<!-- repeat -->`, it is run until it succeeds, as
 * the page tells its reader to. A `text` block that follows it shows lines of its output.
 */
import { readFileSync } from 'node:fs';
import { marked, type Token } from 'marked';

export interface Block {
  /** The heading above it. */
  readonly section: string;
  readonly script: string;
  readonly repeats: boolean;
  readonly output: string;
}

export const readPage = (path: string): string =>
  readFileSync(new URL(`../../${path}`, import.meta.url), 'utf8');

/** The guide with which `docs/fleet.md` begins. The reference that follows it is not run. */
export const readFleetGuide = (): string =>
  readPage('docs/fleet.md').replace(/^## Managed daemons$[\s\S]*/m, '');

/** Throws for a block that is neither run, nor marked, nor the output of one that is run. */
export function blocksOf(markdown: string): Block[] {
  const tokens: Token[] = [];
  marked.walkTokens(marked.lexer(markdown), (token) => {
    if (token.type !== 'space') tokens.push(token);
  });
  const blocks: Block[] = [];
  let section = '';
  let output: Token | undefined;
  for (const [i, token] of tokens.entries()) {
    if (token.type === 'heading') section = token.text;
    if (token.type !== 'code' || token === output) continue;
    const before = tokens[i - 1];
    const mark = before?.type === 'html' ? before.raw.trim() : '';
    if (/^<!-- not run: \S.* -->$/.test(mark)) continue;
    const repeats = mark === '<!-- repeat -->';
    if (token.lang !== 'sh' || (mark !== '' && !repeats))
      throw new Error(`a block in "${section}" is neither run nor marked:\n${token.text}`);
    const after = tokens[i + 1];
    const shown = after?.type === 'code' && after.lang === 'text' ? after : undefined;
    output = shown;
    blocks.push({ section, script: token.text, repeats, output: shown?.text ?? '' });
  }
  return blocks;
}

/** Removes what differs between runs: column widths, the voters' order, and some numbers. */
const normalized = (line: string): string =>
  line
    .trim()
    .replace(/\s+/g, ' ')
    .replace(/(?<=^voters )[^;]+/, (names) => names.split(', ').sort().join(', '))
    .replace(/\b(term|version) \d+/g, '$1 N')
    .replace(/\b[2-9] copies verified/, 'N copies verified');

/** The shown lines that were not printed, in any order. In a shown line, `…` is any text. */
export function missingLines(shown: string, printed: string): string[] {
  const lines = printed.split('\n').map(normalized);
  return shown.split('\n').filter((line) => {
    if (line === '') return false;
    const parts = normalized(line).split('…');
    const escaped = parts.map((part) => part.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&'));
    const pattern = new RegExp(`^${escaped.join('.*')}$`);
    return !lines.some((candidate) => pattern.test(candidate));
  });
}
