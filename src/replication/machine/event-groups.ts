/** Keeps a burst of pins from flooding the event history. */

/** Up to this many pins of one kind get an event each. */
const singlesMax = 20;

/**
 * The items that get an event. In a large group the first stands for all, and has their `count`.
 */
export function summarized<T>(
  items: readonly T[],
  kindOf: (item: T) => string,
): (readonly [T, { count?: number }])[] {
  return [...Map.groupBy(items, kindOf).values()].flatMap((group) => {
    const isLarge = group.length > singlesMax;
    const count = isLarge ? { count: group.length } : {};
    return (isLarge ? group.slice(0, 1) : group).map((item) => [item, count] as const);
  });
}
