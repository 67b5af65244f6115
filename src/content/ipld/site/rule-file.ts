/** What `_redirects` and `_headers` share: numbered lines, and notes on those not honoured. */

export interface Line {
  readonly number: number;
  readonly text: string;
}

export interface Problem {
  readonly line: number;
  readonly text: string;
}

export interface RuleFile<Rule> {
  readonly rules: readonly Rule[];
  readonly problems: readonly Problem[];
}

/** The lines that are neither empty nor comments, without the space around them. */
export const ruleLinesOf = (file: string): Line[] =>
  file
    .split(/\r\n?|\n/)
    .map((text, at) => ({ number: at + 1, text: text.trim() }))
    .filter(({ text }) => text !== '' && !text.startsWith('#'));

export const skipped = ({ number }: Line, why: string): Problem => ({
  line: number,
  text: `it is skipped: ${why}`,
});
