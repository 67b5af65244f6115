/**
 * Works through items in batches, one batch at a time. A batch takes what is waiting, so it grows
 * with the load and no item waits for a timer.
 */
import { setImmediate as nextTurn } from 'node:timers/promises';

export interface Waiting<Item, Result> {
  readonly item: Item;
  resolve(result: Result | Promise<Result>): void;
  reject(reason: unknown): void;
}

export interface BatcherOptions<Item, Result> {
  /** Splits the waiting items into the next batch and the rest. By default it takes all. */
  readonly choose?: (
    waiting: Waiting<Item, Result>[],
  ) => [batch: Waiting<Item, Result>[], rest: Waiting<Item, Result>[]];
  /** Settles each item. If it throws, the items that it has not settled get the error. */
  readonly run: (batch: readonly Waiting<Item, Result>[]) => Promise<void>;
}

export function createBatcher<Item, Result>({
  choose = (all) => [all, []],
  run,
}: BatcherOptions<Item, Result>): (item: Item) => Promise<Result> {
  let waiting: Waiting<Item, Result>[] = [];
  let isRunning = false;

  async function runAll(): Promise<void> {
    isRunning = true;
    while (waiting.length > 0) {
      await nextTurn();
      const [batch, rest] = choose(waiting);
      waiting = rest;
      await run(batch).catch((thrown: unknown) => {
        for (const { reject } of batch) reject(thrown);
      });
    }
    isRunning = false;
  }

  return (item) =>
    new Promise((resolve, reject) => {
      waiting.push({ item, resolve, reject });
      if (!isRunning) void runAll();
    });
}
