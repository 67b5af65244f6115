/** Shows whether a name or pin is public, with its link, and changes that. */
import type { VNode } from 'preact';
import type { PublicList } from '#api/client/generated/types.ts';
import { act } from '../actions.tsx';
import { Badge } from './layout.tsx';

interface Published {
  readonly public: boolean;
  /** null if no member has a public gateway. */
  readonly url: string | null;
  /** Of a name: whether its content is public as a pin, or by any name. */
  readonly cidPublic?: boolean;
}

interface Checked {
  /** The lines of `_redirects` and `_headers` that are not honoured. */
  readonly warnings: readonly string[];
}

const warningsShown = 5;

/** Follows the message of a change that makes a site public. */
export function warningsText({ warnings }: Checked): string {
  const more = warnings.length - warningsShown;
  const shown = [...warnings.slice(0, warningsShown), ...(more > 0 ? [`And ${more} more`] : [])];
  return shown.map((warning) => ` ${warning}.`).join('');
}

/** Follows the name of a pin in a list. */
export const PublicMark = ({ of }: { of: Pick<Published, 'public'> }): VNode | null =>
  of.public ? (
    <>
      {' '}
      <Badge tone="warn">public</Badge>
    </>
  ) : null;

export function PublicLink({ of }: { of: Published }): VNode {
  if (!of.public && of.cidPublic) return <Badge tone="warn">public by its CID</Badge>;
  if (!of.public) return <span class="muted">none, because it is private</span>;
  if (of.url === null)
    return (
      <span class="badges">
        <Badge tone="warn">public</Badge>
        <span class="muted">no link, because no member runs a public gateway</span>
      </span>
    );
  return (
    <a href={of.url} target="_blank" rel="noreferrer">
      {of.url}
    </a>
  );
}

type Announcement = PublicList['pins'][number]['announcement'];

/** Follows a public link. It is empty on a node that does not announce. */
export function AnnouncedMark({ of }: { of: Announcement }): VNode | null {
  if (!of) return null;
  return (
    <>
      {' '}
      <Badge tone={of.announced ? 'good' : 'warn'}>
        {of.announced ? 'announced' : 'not announced'}
      </Badge>
      {of.why !== null && <span class="muted"> {of.why}</span>}
    </>
  );
}

interface ButtonProps {
  readonly title: string;
  readonly isPublic: boolean;
  readonly blocked: string | null;
  set(isPublic: boolean): Promise<Omit<Published, 'url'> & Checked>;
}

export function PublishButton({ title, isPublic, blocked, set }: ButtonProps): VNode {
  const question = {
    title: `Make ${title} public?`,
    body: <p>Anybody who reaches a public gateway of this cluster can read it, without a token.</p>,
    confirm: 'Make public',
    harmful: true,
  };
  const toggle = (): Promise<void> =>
    act(isPublic ? null : question, async () => {
      const now = await set(!isPublic);
      if (!now.public && now.cidPublic)
        return `${title} is private, but its content stays public as a pin or by another name.`;
      if (!now.public) return `${title} is private.`;
      return isPublic
        ? `${title} stays public, because a public name points to it.`
        : `${title} is public.${warningsText(now)}`;
    });
  return (
    <button type="button" disabled={blocked !== null} onClick={toggle}>
      {isPublic ? 'Make private' : 'Make public'}
    </button>
  );
}
