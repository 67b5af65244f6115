/** Says briefly why a schema has refused a value. */
import type { z } from 'zod';

const issuesMax = 3;
const issueCharactersMax = 200;

/** The first few things that are wrong, each with the path of its field. */
export function firstIssues(error: z.ZodError): string {
  const shown = error.issues.slice(0, issuesMax);
  const rest = error.issues.length - shown.length;
  const text = shown.map(({ path, message }) =>
    `${path.join('.') || 'value'}: ${message}`.slice(0, issueCharactersMax),
  );
  return rest > 0 ? `${text.join('; ')}; and ${rest} more` : text.join('; ');
}
