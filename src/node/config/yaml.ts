/** The text of a configuration file as a value. */
import { Lexer, LineCounter, parseDocument } from 'yaml';

/** Far more than any setting has. The parser descends until its stack ends, an error a level. */
const bracketsMax = 32;

function refuseDeepBrackets(text: string): void {
  let open = 0;
  for (const token of new Lexer().lex(text)) {
    if (token === '{' || token === '[') open += 1;
    if ((token === '}' || token === ']') && open > 0) open -= 1;
    if (open > bracketsMax) throw new Error(`more than ${bracketsMax} brackets are open at once`);
  }
}

/** Null for a text of comments alone. Throws with one line that tells the first mistake. */
export function parseConfigYaml(text: string): unknown {
  refuseDeepBrackets(text);
  const lineCounter = new LineCounter();
  // Left to itself the parser draws the place of each mistake, and there may be one for each byte.
  const document = parseDocument(text, { logLevel: 'error', prettyErrors: false, lineCounter });
  // What only warns is a mistake, too: of `!secret name` the name itself would be the value.
  const problem = document.errors[0] ?? document.warnings[0];
  if (problem === undefined) return document.toJS();
  const { line, col } = lineCounter.linePos(problem.pos[0]);
  throw new Error(`${problem.message.split('\n')[0]} at line ${line}, column ${col}`);
}
