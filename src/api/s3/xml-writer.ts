/** Writes the XML of S3's answers. Every value is escaped, so a key stays text. */

/** Elements that are already written. Each text in them must be the result of `escapeXml`. */
export class Markup {
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }
}

type XmlValue = string | number | boolean | Markup | XmlFields;

/** An array repeats its element. null and undefined leave it out. A name may have attributes. */
export interface XmlFields {
  readonly [element: string]: XmlValue | readonly XmlValue[] | null | undefined;
}

const namespace = 'http://s3.amazonaws.com/doc/2006-03-01/';
const entities: Readonly<Record<string, string>> = {
  '&': '&amp;',
  '<': '&lt;',
  '>': '&gt;',
  '"': '&quot;',
};

const special = /[&<>"\p{Cc}\ufffe\uffff]/gu;
const plain = /^[\w ./-]*$/;

/** XML 1.0 has no control characters. Like AWS, this writes references, and has `encoding-type`. */
export function escapeXml(text: string): string {
  if (plain.test(text)) return text;
  return text.replace(special, (one) => entities[one] ?? `&#x${one.charCodeAt(0).toString(16)};`);
}

export function contentOf(value: XmlValue): string {
  if (typeof value !== 'object') return typeof value === 'string' ? escapeXml(value) : `${value}`;
  if (value instanceof Markup) return value.text;
  let text = '';
  for (const name in value) {
    const given = value[name];
    const items: readonly XmlValue[] = Array.isArray(given) ? given : [given];
    const end = typeof given === 'object' ? name.split(' ', 1)[0] : name;
    for (const item of items)
      if (item !== null && item !== undefined) text += `<${name}>${contentOf(item)}</${end}>`;
  }
  return text;
}

export function xmlDocument(root: string, value: XmlValue): string {
  // botocore finds the code of an error only outside a namespace. AWS has none for a form either.
  const start = root === 'Error' || root === 'PostResponse' ? root : `${root} xmlns="${namespace}"`;
  return `<?xml version="1.0" encoding="UTF-8"?>\n<${start}>${contentOf(value)}</${root}>`;
}
