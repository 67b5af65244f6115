/** Works through a list a few items at a time, since each request to a bucket takes a while. */

/** After a failure it begins no further item, and throws when the running ones have ended. */
export async function forEachParallel<Item>(
  items: readonly Item[],
  concurrency: number,
  work: (item: Item) => Promise<void>,
): Promise<void> {
  const left = items.values();
  const failures: unknown[] = [];
  async function drain(): Promise<void> {
    for (const item of left) {
      if (failures.length > 0) return;
      await work(item).catch((thrown: unknown) => failures.push(thrown));
    }
  }
  await Promise.all(Array.from({ length: concurrency }, drain));
  if (failures.length > 0) throw failures[0];
}
