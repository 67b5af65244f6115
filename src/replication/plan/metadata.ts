/**
 * Builds the `content_metadata` record that makes added content searchable: its name, size, type by
 * extension, and the text and links of its first bytes. It uses only what the adding node has
 * already read, and fetches nothing.
 */

import type { CidText, Ms } from '#base/brand.ts';
import { apiTypeOf } from '#base/file-extensions.ts';
import type { CommandOf } from '#base/wire/cluster/command.ts';

export interface AddedContent {
  readonly cid: CidText;
  readonly name: string;
  readonly bytes: number;
  readonly blocks: number;
  readonly files: number;
  readonly directory: boolean;
  readonly labels: Readonly<Record<string, string>>;
  readonly addedAtMs: Ms;
  readonly addedBy: string;
  /** The first bytes of a file, or null for a folder. */
  readonly head: Uint8Array | null;
  /** Paths in a folder, the first few. */
  readonly paths: readonly string[];
  /** The record then has nothing of the content, and remembers that choice. */
  readonly noIndex?: boolean | undefined;
}

export const metadataCharactersMax = 16_384;
export const metadataLinksMax = 100;
export const pathsMax = 200;

/** By the extension of the name; `inode/directory` for a folder. */
export function mediaTypeOfName(name: string, directory: boolean): string {
  if (directory) return 'inode/directory';
  return /\.ts$/i.test(name) ? 'text/x-typescript' : apiTypeOf(name);
}

/** The head as text, or '' when it doesn't look like UTF-8 text. */
export function textOfHead(head: Uint8Array | null): string {
  if (head === null || head.includes(0)) return '';
  const text = new TextDecoder().decode(head);
  const broken = text.split('\u{fffd}').length - 1;
  // The head may end inside a character; more than that is no text.
  return broken > 1 ? '' : text.replaceAll('\u{fffd}', '').slice(0, metadataCharactersMax);
}

/** URLs, IPFS paths and the targets of Markdown and HTML links, without repeats. */
export function linksInText(text: string): string[] {
  const found = new Set<string>();
  // Each alternative stops where the next match could begin, so that hostile text stays cheap.
  const targets =
    /\]\(([^)\]\s]{1,2048})\)|href="([^"]{1,2048})"|\b(?:https?|ipfs|ipns):\/\/[^\s<>"')\]]{1,2048}/g;
  for (const match of text.matchAll(targets)) {
    found.add(match[1] ?? match[2] ?? match[0]);
    if (found.size >= metadataLinksMax) break;
  }
  return [...found];
}

/**
 * Replaces the record of the same CID, so the latest add describes it. `addedAtMs` lets the catalog
 * distinguish this record from one that a user wrote, and remove it with the pin.
 */
export function metadataCommand(content: AddedContent): CommandOf<'index.put'> {
  const { noIndex } = content;
  const text = noIndex ? '' : textOfHead(content.head);
  const paths = noIndex ? [] : content.paths.slice(0, pathsMax);
  return {
    type: 'index.put',
    index: 'content_metadata',
    key: content.cid,
    value: {
      cid: content.cid,
      name: content.name,
      type: mediaTypeOfName(content.name, content.directory),
      bytes: content.bytes,
      blocks: content.blocks,
      files: content.files,
      text: content.directory ? paths.join('\n').slice(0, metadataCharactersMax) : text,
      links: content.directory ? [] : linksInText(text),
      labels: { ...content.labels },
      addedAtMs: content.addedAtMs,
      addedBy: content.addedBy,
      ...(noIndex && { noIndex }),
    },
    expectedVersion: null,
  };
}
