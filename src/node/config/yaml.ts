/** Parses the YAML of a configuration file. */
import { Lexer, LineCounter, parseDocument } from 'yaml';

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

/** Returns null for a file of comments only. Throws a one-line error for the first problem. */
export function parseConfigYaml(text: string): unknown {
  refuseDeepBrackets(text);
  const lineCounter = new LineCounter();
  // By default the parser renders the context of each error, and there may be one per byte.
  const document = parseDocument(text, { logLevel: 'error', prettyErrors: false, lineCounter });
  // Warnings count as errors: for `!secret name`, the name itself would become the value.
  const problem = document.errors[0] ?? document.warnings[0];
  if (problem === undefined) return document.toJS();
  const { line, col } = lineCounter.linePos(problem.pos[0]);
  throw new Error(`${problem.message.split('\n')[0]} at line ${line}, column ${col}`);
}
