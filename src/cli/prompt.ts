/** Asks the user on the terminal. Questions go to standard error, so a pipe sees only results. */
import { createInterface } from 'node:readline/promises';
import { Writable } from 'node:stream';
import type { Io } from './io.ts';
import { clean } from './table.ts';
import { wrapText } from './terminal.ts';

/** false if there is no terminal to ask on. */
export async function isConfirmed(io: Io, problem: string): Promise<boolean> {
  if (!io.watched || !process.stdin.isTTY) return false;
  const lines = createInterface({ input: process.stdin, output: process.stderr });
  const question = wrapText(`${clean(problem)}. Go on? [y/N]`);
  const answer = await lines.question(`${question} `).catch(() => '');
  lines.close();
  return /^y(es)?$/i.test(answer.trim());
}

/** One line for each question, not echoed. There are fewer if the input ends or Ctrl-C is typed. */
export async function askUnseen(io: Io, questions: readonly string[]): Promise<string[]> {
  const output = new Writable({ write: (_chunk, _encoding, done) => done() });
  const lines = createInterface({ input: process.stdin, output, terminal: true, historySize: 0 });
  const typed = lines[Symbol.asyncIterator]();
  const answers: string[] = [];
  for (const question of questions) {
    io.err(question);
    const { done, value } = await typed.next();
    io.err('\n');
    if (done) break;
    answers.push(value);
  }
  lines.close();
  return answers;
}

/** The next line of standard input, trimmed; null if the input ends. It needs no terminal. */
export async function askLine(io: Io, question: string): Promise<string | null> {
  io.err(question);
  const lines = createInterface({ input: process.stdin });
  const { done, value } = await lines[Symbol.asyncIterator]().next();
  lines.close();
  return done ? null : value.trim();
}
