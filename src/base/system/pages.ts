/** Reads listings that come in pages. */

/** `read` gets null for the first page. The page whose `next` is null is the last. */
export async function* pagesOf<Page extends { readonly next: Cursor | null }, Cursor = string>(
  read: (after: Cursor | null) => Promise<Page>,
): AsyncGenerator<Page> {
  let after: Cursor | null = null;
  do {
    const page: Page = await read(after);
    yield page;
    after = page.next;
  } while (after !== null);
}

/**
 * The same for a local table, where a page begins after the last item of the one before and an
 * empty page ends the listing. It does not wait, so a page is current when the caller gets it.
 */
export function* pagesAfter<Item>(read: (last: Item | null) => Item[]): Generator<Item[]> {
  for (let page = read(null); page.length > 0; page = read(page.at(-1) ?? null)) yield page;
}
