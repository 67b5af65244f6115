/** Chooses the member whose events or audit log a page shows. */
import type { VNode } from 'preact';
import type { StatusPage } from '#fleet/status/status-document.ts';
import { goTo, onSubmit } from '../route.ts';
import { Choice } from './layout.tsx';

interface Props {
  readonly status: StatusPage;
  readonly page: string;
  /** Without it, the page shows this node. */
  readonly node: string | undefined;
}

export const MemberChoice = ({ status, page, node }: Props): VNode => (
  <form onSubmit={onSubmit((fields) => goTo(page, { node: fields.node || undefined }))}>
    <Choice
      label="Member"
      name="node"
      value={node}
      of={status.members.map(({ name }) => name).filter((name) => name !== status.node.name)}
      titles={{ '': status.node.name }}
    />
  </form>
);
