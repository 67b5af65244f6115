/** Keeps several reads in flight, so that a slow link costs one round trip for many of them. */
import type { ReadShare } from './read-memory.ts';

export interface ReadAhead<Item, Result> {
  readonly read: (item: Item) => Promise<Result>;
  /** The memory that an item's result takes until its turn. */
  readonly bytesOf: (item: Item) => number;
  readonly itemsMax: number;
  readonly bytesMax: number;
  /** The share is closed at the end. Without room in it, the items are read one by one. */
  readonly share: ReadShare;
}

/** Yields each item with its result, in order. A read that fails throws at its turn. */
export async function* readAhead<Item, Result>(
  items: AsyncIterable<Item> | Iterable<Item>,
  { read, bytesOf, itemsMax, bytesMax, share }: ReadAhead<Item, Result>,
): AsyncGenerator<[Item, Result]> {
  const begun: { readonly item: Item; readonly result: Promise<Result> }[] = [];
  let bytes = 0;

  const hasRoom = (more: number): boolean =>
    begun.length < itemsMax && bytes + more <= bytesMax && share.resize(bytes + more);

  async function* takeWhile(isNeeded: () => boolean): AsyncGenerator<[Item, Result]> {
    for (let first = begun[0]; first !== undefined && isNeeded(); first = begun[0]) {
      begun.shift();
      bytes -= bytesOf(first.item);
      yield [first.item, await first.result];
    }
  }

  try {
    for await (const item of items) {
      yield* takeWhile(() => !hasRoom(bytesOf(item)));
      const result = read(item);
      result.catch(() => undefined);
      begun.push({ item, result });
      bytes += bytesOf(item);
    }
    yield* takeWhile(() => true);
  } finally {
    share.close();
  }
}
