/**
 * Rewrites the schemas of the client's types so that each repeated shape is written once. The types
 * that they describe stay the same.
 */

export interface Shape {
  readonly [keyword: string]: unknown;
  readonly properties?: Readonly<Record<string, Shape>>;
  readonly required?: readonly string[];
  readonly anyOf?: readonly Shape[];
}

type Shapes = Readonly<Record<string, Shape>>;

/** A smaller shape reads better in place, and is more often the same by chance. */
const fieldsMin = 3;
/** A base has at least this share of an object's fields, for the same reason. */
const baseShareMin = 1 / 3;
/** These keywords do not show in a type. */
const limits = /^((exclusiveM|m)(in|ax)imum|m(in|ax)Length|pattern|format|default)$/;

const textOf = (value: unknown): string =>
  JSON.stringify(value, (key, one) =>
    limits.test(key) && typeof one !== 'object' ? undefined : one,
  );

const fieldsOf = ({ properties = {} }: Shape): string[] => Object.keys(properties);

const fieldText = ({ properties, required }: Shape, name: string): string =>
  textOf([properties?.[name], required?.includes(name) ?? false]);

const haveAlike = (a: Shape, b: Shape, name: string): boolean =>
  fieldText(a, name) === fieldText(b, name);

function withFields(shape: Shape, isKept: (name: string) => boolean): Shape {
  const kept = Object.entries(shape.properties ?? {}).filter(([name]) => isKept(name));
  return {
    ...shape,
    properties: Object.fromEntries(kept),
    required: shape.required?.filter(isKept),
  };
}

/** Takes the fields that all members of a union have alike out of them. */
function factored(shape: Shape): Shape {
  const { anyOf = [], ...rest } = shape;
  const [first = {}] = anyOf;
  const common = fieldsOf(first).filter((name) =>
    anyOf.every((one) => haveAlike(first, one, name)),
  );
  if (common.length === 0) return shape;
  const members = anyOf.map((one) => withFields(one, (name) => !common.includes(name)));
  return {
    ...rest,
    allOf: [withFields(first, (name) => common.includes(name)), { anyOf: members }],
  };
}

/** Lets an object extend the largest named one whose fields it has. */
function extending(shape: Shape, named: Shapes): Shape {
  const isBase = (base: Shape): boolean =>
    !base.additionalProperties &&
    fieldsOf(base).length >= Math.max(fieldsMin, fieldsOf(shape).length * baseShareMin) &&
    fieldsOf(base).length < fieldsOf(shape).length &&
    fieldsOf(base).every((name) => haveAlike(base, shape, name));
  const [largest] = Object.entries(named)
    .filter(([, base]) => isBase(base))
    .sort(([, a], [, b]) => fieldsOf(b).length - fieldsOf(a).length);
  if (largest === undefined) return shape;
  const [name, base] = largest;
  const own = withFields(shape, (field) => !fieldsOf(base).includes(field));
  return { ...own, extends: [{ $ref: `#/$defs/${name}` }] };
}

type Visit = (shape: Shape, name: string) => Shape | null;

/**
 * Visits the objects inside `shape`, outermost first, and replaces those for which `visit` returns
 * a schema. An object is named after its field and its owner: a type, an operation or an event.
 */
function replaceInside(shape: Shape, owner: string, field: string, visit: Visit): Shape {
  const tag = shape.properties?.type?.const;
  const own = typeof tag === 'string' ? tag : owner;
  function replace(inner: Shape, key = field): Shape {
    const name = `${own}-${key}`.replace(/(?:^|[-_.])(\w)/g, (_, first) => first.toUpperCase());
    const replaced = fieldsOf(inner).length >= fieldsMin ? visit(inner, name) : null;
    return replaced ?? replaceInside(inner, own, key, visit);
  }
  return mapValues<unknown>(shape, (value, keyword) => {
    if (keyword === 'properties') return mapValues(value as Shapes, replace);
    if (!/^(items|additionalProperties|(any|all|one)Of)$/.test(keyword)) return value;
    if (Array.isArray(value)) return value.map((one) => replace(one));
    return typeof value === 'object' ? replace(value as Shape) : value;
  });
}

const mapValues = <T>(record: Readonly<Record<string, T>>, map: (value: T, key: string) => T) =>
  Object.fromEntries(Object.entries(record).map(([key, value]) => [key, map(value, key)]));

/** `shared` has the shapes that were given a name here. */
export function shareShapes(
  components: Shapes,
  operations: Shapes,
): Record<'components' | 'operations' | 'shared', Shapes> {
  const named = mapValues(components, (shape) => extending(factored(shape), components));
  const keyOf = (shape: Shape): string =>
    textOf([shape.properties, shape.required ?? [], shape.additionalProperties || false]);
  const firsts = new Map<string, { shape: Shape; name: string; isRepeated: boolean }>();
  const inAll = (shapes: Shapes, visit: Visit): Shapes =>
    mapValues(shapes, (shape, owner) => replaceInside(shape, owner, 'item', visit));

  // What is inside a repeated shape is counted only once.
  const count: Visit = (shape, name) => {
    const first = firsts.get(keyOf(shape));
    firsts.set(keyOf(shape), { shape, name, ...first, isRepeated: first !== undefined });
    return first === undefined ? null : shape;
  };
  for (const shapes of [named, operations]) inAll(shapes, count);

  const refer: Visit = (shape) => {
    const first = firsts.get(keyOf(shape));
    return first?.isRepeated ? { tsType: first.name, description: shape.description } : null;
  };
  const shared: Record<string, Shape> = {};
  for (const first of firsts.values()) {
    if (!first.isRepeated) continue;
    const stem = first.name;
    for (let n = 2; first.name in shared || first.name in components; n++)
      first.name = `${stem}${n}`;
    shared[first.name] = { ...first.shape, description: undefined };
  }
  return {
    components: inAll(named, refer),
    operations: inAll(operations, refer),
    shared: inAll(shared, refer),
  };
}
