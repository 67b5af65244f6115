/**
 * Parses the XML of S3's requests and answers, within limits. The parser is strict, because a
 * broken document must not name another key, or pass for a shorter listing.
 */
import { isUtf8 } from 'node:buffer';
import { SaxesParser } from 'saxes';
import { present } from '../../assert.ts';

const depthMax = 8;
const elementsMax = 100_000;
const attributesMax = 100_000;
const sliceCharacters = 32 * 1024;
const reasonCharactersMax = 100;
const controlsMax = 100_000;
/**
 * XML forbids most control characters, and reads a carriage return as a line feed. But a key may
 * have them, and clients send them raw or as references. So in a text they bypass the parser.
 */
const controlForm =
  /[^\t\n -\ufffd]|&#(0{0,6}(?:[12]?\d|3[01]|6553[45])|x0{0,5}(?:1?[\da-f]|fff[ef]));/gi;

export interface XmlElement {
  /** Without its namespace prefix. */
  readonly name: string;
  readonly children: XmlElement[];
  text: string;
}

/** Makes the error for a document that is refused. */
type Malformed = (why: string) => Error;

export const childrenNamed = ({ children }: XmlElement, name: string): XmlElement[] =>
  children.filter((child) => child.name === name);

/** Returns the root element, and yields after each slice of the document. */
export function* parseXmlInSteps(body: Buffer, malformed: Malformed): Generator<void, XmlElement> {
  if (!isUtf8(body)) throw malformed('it is not UTF-8');
  // XML 1.1 would read further characters of a key as line feeds.
  const parser = new SaxesParser({
    position: false,
    defaultXMLVersion: '1.0',
    forceXMLVersion: true,
  });
  const top: XmlElement = { name: '', children: [], text: '' };
  const open = [top];
  let elements = 0;
  let attributes = 0;
  let controls = 0;
  /** Whether the parser is inside an element, and outside any tag, comment or CDATA section. */
  let isInText = false;

  function checkLimit(count: number, max: number, what: string): void {
    if (count > max) throw malformed(`it has more than ${max} ${what}`);
  }

  function addText(text: string): void {
    const element = open.at(-1) ?? top;
    element.text += text;
  }

  function endMarkup(): void {
    isInText = open.length > 1;
  }

  parser.on('opentag', ({ name }) => {
    elements += 1;
    checkLimit(open.length, depthMax, 'levels');
    checkLimit(elements, elementsMax, 'elements');
    const element = { name: name.slice(name.indexOf(':') + 1), children: [], text: '' };
    open.at(-1)?.children.push(element);
    open.push(element);
    endMarkup();
  });
  parser.on('attribute', () => {
    attributes += 1;
    checkLimit(attributes, attributesMax, 'attributes');
  });
  parser.on('closetag', () => {
    open.pop();
    endMarkup();
  });
  parser.on('text', addText);
  parser.on('cdata', (text) => {
    addText(text);
    endMarkup();
  });
  parser.on('comment', endMarkup);
  parser.on('processinginstruction', endMarkup);
  parser.on('doctype', () => {
    throw malformed('it takes no document type and no entities');
  });
  parser.on('error', ({ message }) => {
    throw malformed(message.slice(0, reasonCharactersMax).replace(/\.$/, ''));
  });

  function* write(text: string): Generator<void> {
    for (let at = 0; at < text.length; at += sliceCharacters) {
      const slice = text.slice(at, at + sliceCharacters);
      const markupAt = slice.lastIndexOf('<');
      if (markupAt >= 0) {
        parser.write(slice.slice(0, markupAt));
        isInText = false;
      }
      parser.write(slice.slice(Math.max(markupAt, 0)));
      yield;
    }
  }

  // A template often leaves a line break before the XML declaration.
  const source = body.toString().trim();
  let written = 0;
  for (const { 0: control, 1: reference, index } of source.matchAll(controlForm)) {
    controls += 1;
    checkLimit(controls, controlsMax, 'control characters');
    yield* write(source.slice(written, index));
    written = index;
    if (!isInText) continue;
    // The empty comment makes the parser report the text before this character.
    yield* write('<!---->');
    addText(reference === undefined ? control : String.fromCharCode(Number(`0${reference}`)));
    written += control.length;
  }
  yield* write(source.slice(written));
  parser.close();
  return present(top.children[0], 'the root of a parsed document');
}

/** Returns the root element. It blocks the event loop until the whole document is parsed. */
export function parseXml(body: Buffer, malformed: Malformed): XmlElement {
  for (const steps = parseXmlInSteps(body, malformed); ;) {
    const step = steps.next();
    if (step.done) return step.value;
  }
}
