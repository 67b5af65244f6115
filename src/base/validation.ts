/** Checks input against a schema, and names the field, the value and what is accepted. */
import { z } from 'zod';
import { expecting } from './expected-value.ts';
import { type FieldIssue, fieldIssue, wrongFields } from './problem-error.ts';

/** The field names that the schema allows at `path`, whose value is `input`. */
function fieldsAt(schema: unknown, path: readonly PropertyKey[], input: unknown): string[] {
  const [name, ...below] = path;
  if (schema instanceof z.ZodOptional || schema instanceof z.ZodNullable)
    return fieldsAt(schema.unwrap(), path, input);
  if (schema instanceof z.ZodDiscriminatedUnion) {
    const { discriminator } = schema.def;
    const kind = (input as Readonly<Record<string, unknown>>)[discriminator];
    const meant = schema.options.find(
      (option) =>
        option instanceof z.ZodObject && option.shape[discriminator].safeParse(kind).success,
    );
    return fieldsAt(meant, path, input);
  }
  if (schema instanceof z.ZodArray) return fieldsAt(schema.element, below, input);
  if (!(schema instanceof z.ZodObject)) return [];
  return name === undefined
    ? Object.keys(schema.shape)
    : fieldsAt(schema.shape[String(name)], below, input);
}

function issueIn(where: string, issue: z.core.$ZodIssue, schema: z.ZodType): FieldIssue {
  const field = [where, ...issue.path.map(String)].join('.');
  if (issue.code === 'unrecognized_keys') {
    const known = fieldsAt(schema, issue.path, issue.input).join(', ');
    const text = `${field}: ${issue.message}; it takes ${known === '' ? 'none' : known}`;
    return { field, got: issue.keys.join(', '), text };
  }
  // For an invalid key the reason is nested one level down.
  const reason = issue.code === 'invalid_key' ? issue.issues[0]?.message : undefined;
  return fieldIssue(field, issue.input, reason ?? issue.message);
}

/** If a value has the type of just one alternative, the issues of that one say what is wrong. */
function causesOf(issue: z.core.$ZodIssue): z.core.$ZodIssue[] {
  if (issue.code !== 'invalid_union' || issue.message !== 'Invalid input') return [issue];
  const [meant, ...others] = issue.errors.filter(
    (issues) => !issues.some(({ code, path }) => code === 'invalid_type' && path.length === 0),
  );
  if (meant === undefined || others.length > 0) return [issue];
  return meant.flatMap((cause) => causesOf({ ...cause, path: [...issue.path, ...cause.path] }));
}

/** Validates a value as a part of a request is validated. Throws `bad-request`. */
export function validated<T>(schema: z.ZodType<T>, input: unknown, where: string): T {
  const result = validatorOf(schema, where)(input);
  if ('error' in result) throw result.error;
  return result.value as T;
}

/** Compiles one schema into the function that fastify calls for every request. */
export function validatorOf(schema: z.ZodType, part: string) {
  const where = { querystring: 'query', params: 'path', body: 'body' }[part] ?? part;
  return (input: unknown): { value: unknown } | { error: Error } => {
    const parsed = schema.safeParse(input);
    if (parsed.success) return { value: parsed.data };
    const again = schema.safeParse(input, { reportInput: true, error: expecting('It takes') });
    const issues = again.success ? [] : again.error.issues.flatMap(causesOf);
    return { error: wrongFields(issues.map((issue) => issueIn(where, issue, schema))) };
  };
}
