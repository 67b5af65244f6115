/** Carries edits over the mesh to the holder that applies them. */
import type { Ms, PeerId } from '../../base/brand.ts';
import { AgentError } from '../../base/error.ts';
import type { Node } from '../../node/node.ts';
import { encode } from '../../wire/cbor.ts';
import {
  type EditOutcome,
  type EditRequest,
  editAnswerSchema,
  editRequest,
  editRequestSchema,
} from '../../wire/edit-message.ts';
import { decodeNodeMessage } from '../../wire/node-message.ts';

export function serveEdits(
  { peers, trust }: Pick<Node, 'peers' | 'trust'>,
  take: (request: EditRequest) => Promise<EditOutcome[]>,
): void {
  peers.serve(editRequest, 'member', async (from, body) => {
    if ((trust.judge(from).certificate?.role ?? 'leecher') === 'leecher')
      throw new AgentError('forbidden', "a leecher can't edit a name");
    return encode({ outcomes: await take(decodeNodeMessage('edits', editRequestSchema, body)) });
  });
}

export async function passEdits(
  { mesh }: Pick<Node, 'mesh'>,
  to: PeerId,
  request: EditRequest,
  timeoutMs: Ms,
): Promise<EditOutcome[]> {
  const body = await mesh.request(to, editRequest, encode(request), { timeoutMs });
  const { outcomes } = decodeNodeMessage('edit answer', editAnswerSchema, body);
  if (outcomes.length === request.edits.length) return outcomes;
  throw new AgentError('internal', `${outcomes.length} outcomes for ${request.edits.length} edits`);
}
