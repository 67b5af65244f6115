/** Tells an operator what to do about a damaged or unreadable file of the data folder. */
import { sep } from 'node:path';
import { AgentError, asAgentError, isExhaustion, systemCode } from '#base/error.ts';
import { systemReason } from '#base/system-reason.ts';

/** An older copy of a voter's folder lacks votes and writes that the voter has acknowledged. */
export const wayBack =
  'forget the node in the cluster, then join again with a token and an empty folder, into which ' +
  'you may move the folder content; never start an older copy of this folder';

export const repairOrRestore = (data: string): string =>
  `You have two options: \`bellwether repair --data ${data}\` repairs this node from its log or ` +
  'from the other members, and `bellwether restore FILE --data NEWFOLDER` creates a new cluster ' +
  'from a backup';

const newKey = (data: string): string =>
  `Give up the node's key with \`bellwether repair --as-new-node --force --data ${data}\`, which ` +
  'keeps its blocks, and join again';

/** Each pattern matches the first part of a path in the data folder. */
const remedies: readonly (readonly [RegExp, (data: string) => string])[] = [
  [/^(log|catalog)$/, repairOrRestore],
  [/^node\.json$/, () => `To recover, ${wayBack}`],
  [/^(identity\.key|certificate\.jwt)$/, newKey],
  [/^(authority\.json|network\.key)$/, () => 'Copy it from another member'],
  [/^authority\.(next\.)?key$/, () => 'Copy it from another master, or from where you keep it'],
  [/^(ports|tags|engine)$/, () => 'Delete it, and give those flags again'],
  [/^daemons\.json$/, () => 'Delete it, and start the agent with its --config file, if it has one'],
  [
    /^(http\.token|incarnation|lock\.sqlite|events|audit|history|search|search-rows)$/,
    () => 'Delete it, and the agent makes a new one',
  ],
];

const accessRemedy = "Give the agent's user read and write access to it";

function* causesOf(thrown: unknown): Generator<unknown> {
  for (let cause = thrown; cause instanceof Object; cause = (cause as Error).cause) yield cause;
}

/**
 * Describes the failure with its remedy, if it is one of a file in the folder `data`. Returns null
 * for any other error, such as that of a full disk.
 */
export function fileFailureOf(
  thrown: unknown,
  data: string,
): { readonly what: string; readonly remedy: string } | null {
  const codes = [...causesOf(thrown)].map(systemCode);
  const isDenied = codes.includes('EACCES');
  if (isExhaustion(thrown) || !(isDenied || codes.includes('damaged') || codes.includes('EIO')))
    return null;
  const { path } = thrown as NodeJS.ErrnoException;
  const what = path ? `${path}: ${systemReason(thrown)}` : asAgentError(thrown).message;
  const name = what.split(`${data}${sep}`)[1]?.match(/^[\w.-]*\w/)?.[0];
  if (name === undefined) return null;
  const remedy = isDenied ? accessRemedy : remedies.find(([names]) => names.test(name))?.[1](data);
  return remedy === undefined || what.includes(remedy) ? null : { what, remedy };
}

/** The same error with the remedy in its message, if there is one. */
export function withRemedy(thrown: unknown, data: string): unknown {
  const failure = fileFailureOf(thrown, data);
  if (failure === null) return thrown;
  const message = `${failure.what}. ${failure.remedy}`;
  return new AgentError(asAgentError(thrown).code, message, { cause: thrown });
}
