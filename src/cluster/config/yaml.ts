/** Parses the YAML of a configuration file. */
import { type Document, Lexer, LineCounter, parseDocument, visit } from 'yaml';
import type { Given } from './as-typed.ts';

/** Far more than any setting needs. The parser would recurse until its stack overflows. */
const bracketsMax = 32;

function refuseDeepBrackets(text: string): void {
  let open = 0;
  for (const token of new Lexer().lex(text)) {
    if (token === '{' || token === '[') open += 1;
    if ((token === '}' || token === ']') && open > 0) open -= 1;
    if (open > bracketsMax) throw new Error(`more than ${bracketsMax} brackets are open at once`);
  }
}

/** Names what pasting from a web page leaves behind, which the parser reports as something else. */
function pastedIn(text: string): string | null {
  for (const [i, line] of text.split('\n').entries()) {
    if (line.startsWith('```')) return `line ${i + 1} is a Markdown code fence; remove it`;
    if (/^[^#'"]*\u00a0/.test(line)) return `line ${i + 1} has a no-break space; type a plain one`;
  }
  return null;
}

function givenIn(document: Document): Given {
  const value: unknown = document.toJS();
  visit(document, {
    Scalar(place, node) {
      if (place !== 'key' && node.value !== null) node.value = node.source;
    },
  });
  return { value, source: document.toJS() };
}

/** The value is null for a file of comments only. Throws a one-line error for the first problem. */
export function parseConfigYaml(saved: string): Given {
  const text = saved.replace(/\r\n?/g, '\n');
  refuseDeepBrackets(text);
  const lineCounter = new LineCounter();
  // By default the parser renders the context of each error, and there may be one per byte.
  const document = parseDocument(text, { logLevel: 'error', prettyErrors: false, lineCounter });
  // Warnings count as errors: for `!secret name`, the name itself would become the value.
  const problem = document.errors[0] ?? document.warnings[0];
  if (problem === undefined) return givenIn(document);
  const { line, col } = lineCounter.linePos(problem.pos[0]);
  const place = `at line ${line}, column ${col}`;
  throw new Error(pastedIn(text) ?? `${problem.message.split('\n')[0]} ${place}`);
}
