/** Carries out an operator's request on this node's daemons. */
import { AgentError } from '#base/error.ts';
import type { DaemonRequest } from '#base/wire/fleet/daemon-message.ts';
import type { DaemonView } from './api.ts';
import type { Daemons } from './local-daemons.ts';
import type { OutputPart } from './output-log.ts';

export interface DaemonAnswers {
  readonly list: { readonly daemons: readonly DaemonView[] };
  readonly status: DaemonView;
  readonly logs: OutputPart;
  readonly heal: DaemonView;
  readonly act: DaemonView;
  readonly renew: DaemonView;
}
export type DaemonAnswer = DaemonAnswers[DaemonRequest['type']];

export async function carryOut(
  daemons: Pick<Daemons, 'views' | 'one'>,
  request: Exclude<DaemonRequest, { type: 'renew' }>,
): Promise<DaemonAnswer> {
  if (request.type === 'list') return { daemons: daemons.views() };
  const daemon = daemons.one(request.daemon);
  switch (request.type) {
    case 'status':
      return request.timeoutMs === null ? daemon.view() : daemon.check(request.timeoutMs);
    case 'heal':
      return daemon.setAutoHeal(request.on);
    case 'act':
      return daemon.ask(request.action, { force: request.force, timeoutMs: request.timeoutMs });
    case 'logs': {
      const { output } = daemon;
      if (output === null)
        throw new AgentError(
          'not-found',
          `${daemon.type}: its output is only here when this agent runs it (mode managed)`,
        );
      const { lines, after } = request;
      return after === null ? output.tail(lines) : output.after(after, lines);
    }
  }
}
