/** Collects the text and the links of one file, and stops its reader at the limit. */
import { AgentError } from '#base/error.ts';
import { linksMax, textCharactersMax } from './limits.ts';

export interface TextSink {
  add(text: string): void;
  /** Separates what came before from what follows. Of several in a row, the widest counts. */
  separate(separator: Separator): void;
  link(target: string): void;
  /** Notes why a part of the file was not read. */
  omit(reason: string): void;
  text(): string;
  links(): string[];
  /** The first reasons that were noted, or null. */
  unread(): string | null;
}

/** Adds the text of a file inside another. If it cannot be read, the outer one is partly read. */
export type ReadAttachment = (name: string, bytes: Uint8Array) => Promise<void>;

/** From the narrowest to the widest. */
const separators = ['', ' ', '\t', '\n', '\n\n'] as const;
export type Separator = (typeof separators)[number];

const linkCharactersMax = 2048;
const reasonsMax = 3;
const reasonCharactersMax = 300;
/** Short pieces are joined in groups, since each costs more memory than its text. */
const piecesMax = 4096;

export const unreadable = (why: string): AgentError => new AgentError('bad-request', why);

export const tooMuchText = (): AgentError =>
  new AgentError('too-large', `the text has over ${textCharactersMax} characters`);

export function createTextSink(): TextSink {
  const links = new Set<string>();
  const reasons = new Set<string>();
  const joined: string[] = [];
  let pieces: string[] = [];
  let characters = 0;
  let pending: Separator = '';
  return {
    add: (text) => {
      if (text === '') return;
      const piece = characters === 0 ? text : pending + text;
      pending = '';
      characters += piece.length;
      if (characters > textCharactersMax) throw tooMuchText();
      if (pieces.push(piece) < piecesMax) return;
      joined.push(pieces.join(''));
      pieces = [];
    },
    separate: (separator) => {
      if (separators.indexOf(separator) > separators.indexOf(pending)) pending = separator;
    },
    link: (target) => {
      if (links.size < linksMax && target.length <= linkCharactersMax) links.add(target);
    },
    omit: (reason) => {
      const short = reason.slice(0, reasonCharactersMax).toWellFormed();
      if (!reasons.has(short)) reasons.add(reasons.size < reasonsMax ? short : 'and more');
    },
    text: () => joined.join('') + pieces.join(''),
    links: () => [...links],
    unread: () => [...reasons].join('; ') || null,
  };
}

/** Adds text in which a run of white space stands for one space, as in HTML. */
export function addCollapsed(sink: TextSink, text: string): void {
  const collapsed = text.replace(/[ \t\r\n\f]+/g, ' ');
  if (collapsed.startsWith(' ')) sink.separate(' ');
  sink.add(collapsed.replace(/^ | $/g, ''));
  if (collapsed.endsWith(' ')) sink.separate(' ');
}

export function addLine(sink: TextSink, text: string): void {
  sink.separate('\n');
  sink.add(text);
  sink.separate('\n');
}
