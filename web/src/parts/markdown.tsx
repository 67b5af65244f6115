/** Markdown as elements. Its raw HTML stays text and its images are not loaded, so nothing runs. */
import { decodeHTMLStrict } from 'entities';
import { lexer, type MarkedToken, type Token } from 'marked';
import { type ComponentChildren, h, type VNode } from 'preact';

const all = (tokens: readonly Token[]): ComponentChildren[] =>
  tokens.map((token) => elementOf(token as MarkedToken));

function elementOf(token: MarkedToken): ComponentChildren {
  switch (token.type) {
    case 'heading':
      // The page has the first two levels.
      return h(`h${Math.min(6, token.depth + 2)}`, null, all(token.tokens));
    case 'paragraph':
      return <p>{all(token.tokens)}</p>;
    case 'blockquote':
    case 'strong':
    case 'em':
    case 'del':
      return h(token.type, null, all(token.tokens));
    case 'br':
    case 'hr':
      return h(token.type, null);
    case 'code':
      return <pre>{token.text}</pre>;
    case 'codespan':
      return <code>{token.text}</code>;
    case 'list':
      return token.ordered ? (
        <ol start={Number(token.start)}>{all(token.items)}</ol>
      ) : (
        <ul>{all(token.items)}</ul>
      );
    case 'checkbox':
      return token.checked ? '☑ ' : '☐ ';
    case 'list_item':
      return <li>{all(token.tokens)}</li>;
    case 'table': {
      const row = (cells: typeof token.header, tag: string): ComponentChildren =>
        h('tr', null, ...cells.map((cell) => h(tag, null, all(cell.tokens))));
      const rows = token.rows.map((cells) => row(cells, 'td'));
      // A wide table scrolls, also by keyboard.
      return h('table', { tabIndex: 0 }, h('tbody', null, row(token.header, 'th'), ...rows));
    }
    case 'link':
      if (!/^https?:\/\//.test(token.href)) return all(token.tokens);
      return (
        <a href={token.href} target="_blank" rel="noopener noreferrer">
          {all(token.tokens)}
        </a>
      );
    case 'image':
      return `[${token.text || 'image'}]`;
    case 'text':
      return token.tokens ? all(token.tokens) : decodeHTMLStrict(token.text);
    case 'escape':
      return token.text;
    case 'space':
    case 'def':
      return null;
    default:
      return token.raw;
  }
}

/** Deeper nesting would overflow the stack while the page renders. */
const depthMax = 100;

function depthOf(tokens: readonly Token[]): number {
  const below = (token: Token): number => {
    if (token.type === 'list') return depthOf(token.items);
    if (token.type === 'table')
      return depthOf([...token.header, ...token.rows.flat()].flatMap((cell) => cell.tokens));
    return 'tokens' in token ? depthOf(token.tokens ?? []) : 0;
  };
  return 1 + tokens.reduce((depth, token) => Math.max(depth, below(token)), 0);
}

/** null if it is nested too deeply, also for the lexer. */
function tokensOf(text: string): Token[] | null {
  try {
    const tokens = lexer(text);
    return depthOf(tokens) > depthMax ? null : tokens;
  } catch {
    return null;
  }
}

/** Metadata in YAML or TOML before the text, which as Markdown would be a heading. */
const frontMatter = /^(---|\+\+\+)[ \t]*\r?\n(\S[\s\S]*?)\r?\n(?:\1|\.\.\.)[ \t]*(?:\r?\n|$)/;

export function Markdown({ text }: { text: string }): VNode {
  const [head = '', , metadata] = frontMatter.exec(text) ?? [];
  const tokens = tokensOf(text.slice(head.length));
  if (tokens === null) return <pre>{text}</pre>;
  return (
    <div class="markdown">
      {metadata !== undefined && <pre>{metadata}</pre>}
      {all(tokens)}
    </div>
  );
}
