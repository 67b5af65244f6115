/** The `mcp` command, which serves an agent's MCP tools on standard input and output. */
import type { Command } from 'commander';
import type { Act } from '../command.ts';

export function addMcpCommand(program: Command, act: Act): void {
  program
    .command('mcp')
    .description('serve the Model Context Protocol on standard input and output')
    .action(
      act(async ({ client }) => {
        const { serveOnStdio } = await import('#api/mcp/transports.ts');
        await serveOnStdio(client);
      }),
    );
}
