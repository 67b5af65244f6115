/** Turns operations that take their dependencies first into the groups that the APIs receive. */
type Bound<Group> = {
  readonly [Name in keyof Group]: Group[Name] extends (
    deps: never,
    ...args: infer Args
  ) => infer Result
    ? (...args: Args) => Result
    : never;
};

/** Gives each operation its first argument. */
export function bound<
  Deps,
  Group extends Record<string, (deps: Deps, ...args: never[]) => unknown>,
>(deps: Deps, group: Group): Bound<Group> {
  const entries = Object.entries(group).map(([name, run]) => [name, run.bind(null, deps)]);
  return Object.fromEntries(entries);
}
