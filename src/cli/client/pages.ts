/** Reads a listing of the HTTP API page by page. The client takes no null for the first cursor. */
import { pagesOf } from '#base/system/pages.ts';

export const apiPages = <Page extends { readonly next: string | null }>(
  read: (after: string | undefined) => Promise<Page>,
): AsyncGenerator<Page> => pagesOf((after) => read(after ?? undefined));
