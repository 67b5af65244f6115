/** Says which reader a media type has. */
import { zippedTypes } from '#base/system/media-type.ts';

/** The first pattern that matches a media type names its format. */
const formats = [
  ['pdf', /^application\/pdf$/],
  ...zippedTypes.map((pattern) => ['zipped', pattern] as const),
  ['rtf', /\/rtf$/],
  ['mail', /^message\/rfc822$/],
  ['mailbox', /^application\/mbox$/],
  ['cards', /^text\/(calendar|(x-)?vcard|x-vcalendar)$/],
  ['html', /html/],
  ['markdown', /^text\/markdown$/],
  ['json', /[/+](json|x-ndjson|jsonl)$/],
  ['xml', /[/+]xml$/],
  ['plain', /^text\/|[/+](yaml|toml|javascript|sql|x-sh|x-tex)$/],
] as const;
export type Format = (typeof formats)[number][0];

/** null if files of this type have no text that can be read. */
export const formatOf = (mediaType: string): Format | null =>
  formats.find(([, pattern]) => pattern.test(mediaType))?.[0] ?? null;
