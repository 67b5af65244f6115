/** Lists the public names of a build: routes, status fields, metrics, commands and flags. */
import { getJson } from '../e2e/ask.ts';
import type { Ended } from '../e2e/command.ts';

/** The operations of /openapi.json, such as `GET /status`. */
export async function routesOf(url: string): Promise<string[]> {
  const document = await getJson<{ paths: Record<string, object> }>(`${url}/openapi.json`);
  if (document === null) throw new Error(`${url} does not serve /openapi.json`);
  return Object.entries(document.paths).flatMap(([path, operations]) =>
    Object.keys(operations).map((method) => `${method.toUpperCase()} ${path}`),
  );
}

export async function metricsOf(url: string): Promise<string[]> {
  const text = await (await fetch(`${url}/metrics`)).text();
  return [...text.matchAll(/^# TYPE (\S+) /gm)].map(([, name = '']) => name);
}

/** The path of every field in a JSON value, such as `.members[].name`. */
function fieldsOf(value: unknown, path: string): string[] {
  if (Array.isArray(value)) return value.flatMap((item) => fieldsOf(item, `${path}[]`));
  if (typeof value !== 'object' || value === null) return [];
  return Object.entries(value).flatMap(([key, inner]) => [
    `${path}.${key}`,
    ...fieldsOf(inner, `${path}.${key}`),
  ]);
}

export async function statusFieldsOf(url: string): Promise<string[]> {
  const status = await getJson(`${url}/status`);
  if (status === null) throw new Error(`${url} does not serve /status`);
  return fieldsOf(status, '');
}

/** The first column of one section of a help text. */
function termsOf(help: string, heading: string): string[] {
  const [section = ''] = help.split(`\n${heading}:\n`)[1]?.split('\n\n') ?? [];
  return [...section.matchAll(/^ {2}(\S.*?)(?: {2}|$)/gm)].map(([, term = '']) => term);
}

/** Every command and flag that `--help` lists, such as `pin add` and `pin add --json`. */
export async function commandsOf(
  run: (words: string[]) => Promise<Ended>,
  path: readonly string[] = [],
): Promise<string[]> {
  // `--help` lists only the everyday commands.
  const { exit, out, err } = await run(path.length === 0 ? ['help', '--all'] : [...path, '--help']);
  if (exit !== 0) throw new Error(`${path.join(' ')} --help exited with code ${exit}: ${err}`);
  const flags = termsOf(out, 'Options').flatMap((term) => term.match(/(?<!\S)--?[\w-]+/g) ?? []);
  const found = flags.map((flag) => [...path, flag].join(' '));
  // Commands may be grouped under several headings.
  const headings = [...out.matchAll(/^(?!Options|Arguments|Examples|See also)(\w[\w ]*):$/gm)];
  for (const term of headings.flatMap(([, heading = '']) => termsOf(out, heading))) {
    const [name = ''] = term.split(/[ |]/);
    if (name === 'help') continue;
    found.push([...path, name].join(' '));
    // `sim` has no flags of its own: it passes its arguments to a script of the checkout.
    if (name !== 'sim') found.push(...(await commandsOf(run, [...path, name])));
  }
  return found;
}
