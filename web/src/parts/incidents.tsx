/** The incidents of the status document, in the words that the commands print. */
import type { VNode } from 'preact';
import type { Incident } from '#fleet/monitoring/rules/situation.ts';
import { linkTo } from '../route.ts';
import type { Tone } from './layout.tsx';

export const severityTone = (severity: string): Tone =>
  severity === 'critical' ? 'bad' : severity === 'info' ? 'plain' : 'warn';

/** The page with the details. */
function linkOf({ code, nodes: [node, ...more] }: Incident): [href: string, label: string] | null {
  if (code === 'under-replicated')
    return [linkTo('files', { view: 'copies', state: code }), 'Show pins'];
  if (node === undefined) return null;
  if (code.startsWith('daemon-')) return [linkTo('daemons', { node }), 'Show daemon'];
  return more.length > 0
    ? [linkTo('nodes'), 'Show nodes']
    : [linkTo('nodes', { name: node }), 'Show node'];
}

/** Sets what is between backticks as code. */
export const withCode = (text: string): (string | VNode)[] =>
  text.split('`').map((part, at) => (at % 2 === 1 ? <code key={part}>{part}</code> : part));

function IncidentNotice({ incident }: { incident: Incident }): VNode {
  const link = linkOf(incident);
  return (
    <p class={`notice incident ${severityTone(incident.severity)}`}>
      <span>{withCode(incident.text)}</span>
      {link && link[0] !== location.hash && <a href={link[0]}>{link[1]}</a>}
    </p>
  );
}

export const Incidents = ({ of }: { of: readonly Incident[] }): VNode => (
  <>
    {of.map((incident) => (
      <IncidentNotice key={`${incident.code} ${incident.text.slice(0, 24)}`} incident={incident} />
    ))}
  </>
);
