/** What every command is written against. */
import type { Client } from '#api/client/index.ts';
import type { Io } from './io.ts';

export interface Context {
  readonly client: Client;
  readonly io: Io;
  /** Positional arguments, in order; those not given are undefined. */
  readonly args: readonly (string | undefined)[];
  readonly options: Readonly<Record<string, unknown>>;
  readonly json: boolean;
  /** Prints the result, as one line of JSON or as text that fits the terminal. */
  print(value: unknown, text: () => string): void;
  /** Sets the exit code of a command that has printed its result. */
  readonly exit: Run;
}

/** Prints an error in a command's own way, and returns its exit code; null leaves it to others. */
export type ReportError = (thrown: unknown, io: Io, options: Context['options']) => number | null;

/** Makes a commander action out of a command that talks to an agent. */
export type Act = (
  run: (context: Context) => Promise<void>,
  reportOwn?: ReportError,
) => (...given: unknown[]) => Promise<void>;

/** Receives the exit code of a command that needs no agent. */
export type Run = (exit: number) => void;

/** A command that asks the agent one thing, and prints the answer. */
export const printing =
  <Answer>(ask: (context: Context) => Promise<Answer>, textOf: (answer: Answer) => string) =>
  async (context: Context): Promise<void> => {
    const answer = await ask(context);
    context.print(answer, () => textOf(answer));
  };
