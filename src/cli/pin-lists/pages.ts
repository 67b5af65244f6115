/** Tells whether a service's answer is only one page of its list. */
import { isObject } from './details.ts';

/** The fields that may hold the numbers of a page, beside the document itself. */
const sections = ['data', 'meta', 'pagination', 'page_info', 'pageInfo'];
const totalKey = /^(count|total(_?(count|files|items))?)$/i;
const nextKey = /^(cursor|next(_?page)?(_?(token|cursor|url))?|has_?(more|next(_?page)?))$/i;

/** `listed` is the number of items in the document. */
export function pageNotes(document: unknown, listed: number): string[] {
  const parts = isObject(document) ? [document, ...sections.map((key) => document[key])] : [];
  const fields = parts.filter(isObject).flatMap((part) => Object.entries(part));
  const total = fields
    .map(([key, value]) => (totalKey.test(key) ? Number(value) : 0))
    .find((count) => count > listed);
  const notes: string[] = [];
  if (total !== undefined)
    notes.push(`this page has ${listed} of ${total} pins; import the others too`);
  if (fields.some(([key, value]) => nextKey.test(key) && Boolean(value)))
    notes.push('this page names a next one; import that too');
  if (listed === 0) notes.push('the list has no pins');
  return notes;
}
