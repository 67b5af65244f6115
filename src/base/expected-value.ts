/** Describes what a schema expects in the user's terms, in place of the validator's own text. */
import type { z } from 'zod';

const kinds: Readonly<Record<string, string>> = {
  string: 'text',
  int: 'a whole number',
  number: 'a number',
  boolean: 'a boolean: true or false',
  array: 'a list',
  object: 'an object of names and values',
  record: 'an object of names and values',
};
const counted: Readonly<Record<string, string>> = { string: 'character', array: 'item' };

function amount({ origin }: { readonly origin: string }, limit: number | bigint): string {
  const unit = counted[origin];
  return unit === undefined ? String(limit) : `${limit} ${unit}${limit === 1 ? '' : 's'}`;
}

function expectedValue(issue: z.core.$ZodRawIssue): string | undefined {
  switch (issue.code) {
    case 'invalid_type':
      return kinds[issue.expected];
    case 'too_small':
      return `${issue.inclusive ? 'at least' : 'more than'} ${amount(issue, issue.minimum)}`;
    case 'too_big':
      return `${issue.inclusive ? 'at most' : 'less than'} ${amount(issue, issue.maximum)}`;
    case 'invalid_value':
      return `one of ${issue.values.map((value) => JSON.stringify(value)).join(', ')}`;
    case 'invalid_format':
      if (issue.format === 'url') return 'a URL such as http://127.0.0.1:5001';
      return issue.format === 'regex' ? `text that matches ${issue.pattern}` : undefined;
    default:
      return undefined;
  }
}

/** An error map whose messages start with `opening`. A schema's own message takes precedence. */
export const expecting =
  (opening: string): z.core.$ZodErrorMap =>
  (issue) => {
    const expected = expectedValue(issue);
    return expected === undefined ? undefined : `${opening} ${expected}`;
  };
