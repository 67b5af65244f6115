/** Reads a listing that comes in pages, each of which names where the next one begins. */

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
