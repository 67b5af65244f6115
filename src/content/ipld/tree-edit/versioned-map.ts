/**
 * An immutable map whose versions share one table. A change of the newest version costs a constant
 * time, and only a change of an older one copies it.
 */

interface Setting<Value> {
  readonly version: number;
  readonly value: Value;
}

interface Table<Value> {
  readonly settings: Map<string, Setting<Value>[]>;
  newest: number;
}

export class VersionedMap<Value extends object | null> {
  readonly #table: Table<Value>;
  readonly #version: number;

  constructor(table: Table<Value> = { settings: new Map(), newest: 0 }) {
    this.#table = table;
    this.#version = table.newest;
  }

  get(key: string): Value | undefined {
    return this.#table.settings.get(key)?.findLast(({ version }) => version <= this.#version)
      ?.value;
  }

  has(key: string): boolean {
    return this.get(key) !== undefined;
  }

  with(key: string, value: Value): VersionedMap<Value> {
    // An empty map may live for ever, so it must not refer to later values.
    const isShared = this.#version > 0 && this.#version === this.#table.newest;
    const table = isShared ? this.#table : this.#copy();
    table.newest += 1;
    const settings = table.settings.get(key) ?? [];
    settings.push({ version: table.newest, value });
    table.settings.set(key, settings);
    return new VersionedMap(table);
  }

  #copy(): Table<Value> {
    const settings = new Map([...this].map(([key, value]) => [key, [{ version: 0, value }]]));
    return { settings, newest: 0 };
  }

  *[Symbol.iterator](): Generator<[string, Value]> {
    for (const key of this.#table.settings.keys()) {
      const value = this.get(key);
      if (value !== undefined) yield [key, value];
    }
  }
}
