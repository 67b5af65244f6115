/** The incidents of the status document, as they head `status`, `top` and `doctor`. */
import type { Client, Status } from '#api/client/index.ts';
import { clean } from './table.ts';
import { labelled, paint } from './terminal.ts';

const labelWidth = 10;
const colours = { critical: 'red', warning: 'yellow', info: 'dim' } as const;

export function incidentsText(incidents: Status['incidents']): string {
  if (incidents.length === 0) return `${paint('green', 'No incidents.')}\n\n`;
  const lines = incidents.map(({ severity, text }) =>
    labelled(paint(colours[severity], severity.padEnd(labelWidth)), labelWidth, clean(text)),
  );
  return `${lines.join('')}\n`;
}

/** The incident that says why the agent takes no changes; null if it has none, or is silent. */
export async function degradedText(client: Client): Promise<string | null> {
  const page = await client.getStatus().catch(() => null);
  return page?.incidents.find(({ code }) => code === page.degradedReason)?.text ?? null;
}
