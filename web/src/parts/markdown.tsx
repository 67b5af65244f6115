/** Markdown as elements. Its raw HTML stays text and its images are not loaded, so nothing runs. */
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
      return h(token.ordered ? 'ol' : 'ul', null, all(token.items));
    case 'list_item':
      return <li>{all(token.tokens)}</li>;
    case 'table': {
      const row = (cells: typeof token.header, tag: string): ComponentChildren =>
        h('tr', null, ...cells.map((cell) => h(tag, null, all(cell.tokens))));
      const rows = token.rows.map((cells) => row(cells, 'td'));
      return h('table', null, h('tbody', null, row(token.header, 'th'), ...rows));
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
      return token.tokens ? all(token.tokens) : token.text;
    case 'escape':
      return token.text;
    case 'space':
    case 'def':
      return null;
    default:
      return token.raw;
  }
}

export const Markdown = ({ text }: { text: string }): VNode => (
  <div class="markdown">{all(lexer(text))}</div>
);
