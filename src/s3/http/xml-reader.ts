/**
 * Reads the XML of a request. The parser forgives what HTML forgives, so this adds the strictness:
 * a document that is cut short must not name another key.
 */
import { isUtf8 } from 'node:buffer';
import { Parser } from 'htmlparser2';
import { createPace } from '../../content/formats/pace.ts';
import { S3Error } from '../error.ts';
import type { Payload } from './payload.ts';

const depthMax = 8;
const elementsMax = 100_000;
const sliceCharacters = 32 * 1024;
const predefined = new Map(Object.entries({ amp: '&', lt: '<', gt: '>', quot: '"', apos: "'" }));

export interface XmlElement {
  /** Without its namespace prefix. */
  readonly name: string;
  readonly children: XmlElement[];
  text: string;
}

export const malformedXml = (why: string): S3Error =>
  new S3Error('MalformedXML', `the XML is not valid: ${why}`);

export const childrenNamed = ({ children }: XmlElement, name: string): XmlElement[] =>
  children.filter((child) => child.name === name);

export function textOf(parent: XmlElement, name: string): string | undefined {
  const [only, further] = childrenNamed(parent, name);
  if (further === undefined && !only?.children.length) return only?.text;
  throw malformedXml(`${parent.name} takes one ${name}, with text`);
}

/** The parser's own decoding reads some numbers as Windows-1252, which would change a key. */
function withReferences(text: string): string {
  return text.replace(/&(?:#(\d{1,7}|x[0-9a-fA-F]{1,6});|(\w+);)?/g, (all, number, name) => {
    const code = Number(`0${number}`);
    const character = code <= 0x10ffff ? String.fromCodePoint(code) : predefined.get(name);
    if (character?.isWellFormed()) return character;
    throw malformedXml(`${all.slice(0, 20)} is no character or predefined entity`);
  });
}

/** Yields before each slice of the document. */
function* parse(body: Buffer, rootName: string): Generator<void, XmlElement> {
  if (!isUtf8(body)) throw malformedXml('it is not UTF-8');
  const source = body.toString();
  const top: XmlElement = { name: '', children: [], text: '' };
  const open = [top];
  let elements = 0;
  let tags = 0;
  let raw = '';

  function endText(decode = withReferences): void {
    const element = open.at(-1) ?? top;
    if (decode === withReferences && raw.includes('<')) throw malformedXml('a tag is broken');
    element.text += decode(raw);
    raw = '';
  }

  const parser: Parser = new Parser(
    {
      onopentagname: (name) => {
        endText();
        elements += 1;
        if (open.length > depthMax) throw malformedXml(`it has more than ${depthMax} levels`);
        if (elements > elementsMax) throw malformedXml(`it has more than ${elementsMax} elements`);
        const element = { name: name.slice(name.indexOf(':') + 1), children: [], text: '' };
        open.at(-1)?.children.push(element);
        open.push(element);
      },
      onclosetag: (name, isImplied) => {
        endText();
        const isEmptyTag = source.startsWith('/>', parser.endIndex - 1);
        if (isImplied && !isEmptyTag) throw malformedXml(`${name.slice(0, 40)} is not closed`);
        if (!isImplied) tags += 1;
        open.pop();
      },
      ontext: (text) => {
        raw += text;
      },
      oncdatastart: () => endText(),
      oncdataend: () => endText((text) => text),
      onprocessinginstruction: (name) => {
        if (name.startsWith('!')) throw malformedXml('it takes no document type and no entities');
      },
    },
    { xmlMode: true, decodeEntities: false },
  );
  for (let at = 0; at < source.length; at += sliceCharacters) {
    yield;
    parser.write(source.slice(at, at + sliceCharacters));
  }
  if (open.length > 1) throw malformedXml('it ends early');
  parser.end();
  endText();
  const [root, further] = top.children;
  if (root === undefined || further !== undefined || top.text.trim() !== '')
    throw malformedXml('it must be one element');
  // The parser skips an end tag that has no start.
  if (!source.includes('<!') && source.split('</').length - 1 !== tags)
    throw malformedXml('an end tag has no start');
  if (root.name === rootName) return root;
  throw malformedXml(`its element must be ${rootName}`);
}

/** It lets no other work run, so the caller must limit the size. */
export function smallXmlOf(body: Uint8Array, root: string): XmlElement {
  for (const steps = parse(Buffer.from(body), root); ; ) {
    const step = steps.next();
    if (step.done) return step.value;
  }
}

/** Returns null for an empty body. */
export async function readXml(
  payload: Payload,
  root: string,
  bytesMax: number,
): Promise<XmlElement | null> {
  const tooLarge = (): S3Error =>
    new S3Error('MaxMessageLengthExceeded', `the XML of ${root} has at most ${bytesMax} bytes`);
  if ((payload.bytes ?? 0) > bytesMax) throw tooLarge();
  const pieces: Uint8Array[] = [];
  let bytes = 0;
  for await (const piece of payload.open({ isXml: true }).content) {
    bytes += piece.length;
    if (bytes > bytesMax) throw tooLarge();
    pieces.push(piece);
  }
  if (bytes === 0) return null;
  const pace = createPace();
  for (const steps = parse(Buffer.concat(pieces), root); ; await pace()) {
    const step = steps.next();
    if (step.done) return step.value;
  }
}
