/** The incidents of the status document, as they head `status`, `top` and `doctor`. */
import type { Status } from '../client/index.ts';
import { clean } from './table.ts';

/** Agents before release 0.3.0 report no incidents, which does not mean that there are none. */
export function incidentsText(incidents: Status['incidents'] | undefined): string {
  if (incidents === undefined) return '';
  if (incidents.length === 0) return 'No incidents.\n\n';
  const lines = incidents.map(({ severity, text }) => `${severity.padEnd(9)} ${clean(text)}\n`);
  return `${lines.join('')}\n`;
}
