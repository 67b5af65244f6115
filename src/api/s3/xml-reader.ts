/** Reads the XML of a request, within limits and without blocking the event loop. */

import {
  childrenNamed,
  parseXml,
  parseXmlInSteps,
  type XmlElement,
} from '#base/wire/encoding/xml.ts';
import { createPace } from '#content/ipld/pace.ts';
import { S3Error } from '#files/buckets/error.ts';
import type { Payload } from './payload.ts';

export const malformedXml = (why: string): S3Error =>
  new S3Error('MalformedXML', `the XML is not valid: ${why}`);

export function textOf(parent: XmlElement, name: string): string | undefined {
  const [only, further] = childrenNamed(parent, name);
  if (further === undefined && !only?.children.length) return only?.text;
  throw malformedXml(`${parent.name} takes one ${name}, with text`);
}

function checkedRoot(element: XmlElement, name: string): XmlElement {
  if (element.name === name) return element;
  throw malformedXml(`its element must be ${name}`);
}

/** Blocks the event loop, so the caller must limit the size. */
export const smallXmlOf = (body: Uint8Array, root: string): XmlElement =>
  checkedRoot(parseXml(Buffer.from(body), malformedXml), root);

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
  for (const steps = parseXmlInSteps(Buffer.concat(pieces), malformedXml); ; await pace()) {
    const step = steps.next();
    if (step.done) return checkedRoot(step.value, root);
  }
}
