/** Adds `completion SHELL`, and the hidden command `complete` that its scripts call. */
import tab from '@bomb.sh/tab/commander';
import type { Command } from 'commander';
import type { Io } from './io.ts';

/**
 * The bash script needs this function from the package bash-completion, which servers often lack.
 */
const bashFallback = `declare -F _get_comp_words_by_ref >/dev/null || _get_comp_words_by_ref() {
  words=("\${COMP_WORDS[@]}") cword=$COMP_CWORD
  cur=\${words[cword]} prev=\${words[cword - 1]}
}
`;

/** Call it after all other commands have been added. */
export function addCompletionCommand(program: Command, io: Io): void {
  tab(program, { completionCommandName: 'completion' });
  program.commands
    .find((command) => command.name() === 'completion')
    ?.description('print a completion script for bash, zsh or fish')
    .hook('postAction', ({ args: [shell] }) => {
      if (shell === 'bash') io.out(bashFallback);
    });
}
