/** Adds to a refusal for space how much old versions take, and how to free that. */
import { ProblemError } from '#base/problem-error.ts';
import { oldVersionsText } from '#base/wording/old-versions-text.ts';
import type { Agent } from '../agent.ts';
import { problemOf } from './problem.ts';

/** Nobody should give up a history to free less. */
const advisedBytesMin = 1_000_000;

/** Any other failure passes unchanged. A caller that reaches `only` one name learns of no other. */
export async function withSpaceAdvice(
  { pinset }: Pick<Agent, 'pinset'>,
  thrown: unknown,
  only: string | null,
): Promise<unknown> {
  const { code, detail } = problemOf(thrown);
  if (code !== 'disk-full') return thrown;
  const old = await pinset.names.oldVersions(only).catch(() => null);
  const advice = old !== null && old.bytes >= advisedBytesMin ? oldVersionsText(old) : null;
  if (advice === null) return thrown;
  const members = thrown instanceof ProblemError ? thrown.members : {};
  return new ProblemError(code, `${detail}. ${advice}`, members);
}
