/**
 * Carries the requests of edits over the mesh: from forwarders to editors, and from those to
 * holders.
 */
import type { PeerId } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import { decodeNodeMessage } from '#base/wire/cluster/node-message.ts';
import { encode } from '#base/wire/encoding/cbor.ts';
import {
  endUploadRequest,
  endUploadSchema,
  patchedSchema,
  preparedSchema,
  prepareRequest,
  standInsAnswerSchema,
  standInsRequest,
  standInsWantedSchema,
  type Take,
  type Taken,
  type TurnGranted,
  type TurnWanted,
  takenSchema,
  takeRequest,
  takeSchema,
  turnGrantedSchema,
  turnRequest,
  turnWantedSchema,
} from '#base/wire/files/edit-protocol.ts';
import type { Node } from '#cluster/node/node.ts';
import type { Replication } from '#replication/api.ts';
import type { Handlers } from '#replication/drivers/driver.ts';
import type { EditCalls } from './edit/api.ts';
import { createPatchReceiver, createPatchSender } from './edit-patches.ts';

const endUploadTimeoutMs = 5000;

type Holder = Pick<Replication, 'prepare' | 'endUpload' | 'standIns'>;

interface Editor {
  takeEdits(request: Take): Promise<Taken>;
  serveTurn(request: TurnWanted): Promise<TurnGranted>;
}

export function serveEdits(
  { peers, trust }: Pick<Node, 'peers' | 'trust'>,
  editor: Editor,
  holder: Holder,
): void {
  function serve(name: string, answer: (body: Uint8Array, from: PeerId) => Promise<object>): void {
    peers.serve(name, 'member', async (from, body) => {
      if ((trust.judge(from).certificate?.role ?? 'leecher') === 'leecher')
        throw new AgentError('forbidden', "a leecher can't edit a name");
      return encode(await answer(body, from));
    });
  }

  serve(takeRequest, (body) => editor.takeEdits(decodeNodeMessage('edits', takeSchema, body)));
  serve(turnRequest, (body) => editor.serveTurn(decodeNodeMessage('turn', turnWantedSchema, body)));
  const prepare = createPatchReceiver((request) => holder.prepare(request));
  serve(prepareRequest, (body, from) =>
    prepare(from, decodeNodeMessage('prepare', patchedSchema, body)),
  );
  serve(endUploadRequest, async (body) => {
    await holder.endUpload(decodeNodeMessage('upload', endUploadSchema, body));
    return {};
  });
  serve(standInsRequest, (body) =>
    holder.standIns(decodeNodeMessage('stand-ins', standInsWantedSchema, body)),
  );
}

export function createEditRpcCalls(
  { mesh, self }: Pick<Node, 'mesh' | 'self'>,
  holder: Holder & Pick<Replication, 'sendLimit'>,
): Pick<Handlers<EditCalls>, 'take' | 'prepare' | 'endUpload' | 'standIns' | 'turn'> {
  const sendPatched = createPatchSender();
  return {
    take: async ({ to, request, timeoutMs }) => {
      const bytes = encode(request);
      await holder.sendLimit.turn(to, bytes.length);
      const body = await mesh.request(to, takeRequest, bytes, { timeoutMs });
      return decodeNodeMessage('edit answer', takenSchema, body);
    },
    prepare: async ({ to, request, timeoutMs }) => {
      if (to === self) return holder.prepare(request);
      return sendPatched(to, request, async (sent) => {
        const bytes = encode(sent);
        const hasContent = request.blocks.length > 0;
        await holder.sendLimit.turn(to, hasContent ? bytes.length : 0);
        const body = await mesh.request(to, prepareRequest, bytes, { timeoutMs });
        return decodeNodeMessage('prepare answer', preparedSchema, body);
      });
    },
    standIns: async ({ to, request, timeoutMs }) => {
      if (to === self) return holder.standIns(request);
      const body = await mesh.request(to, standInsRequest, encode(request), { timeoutMs });
      return decodeNodeMessage('stand-ins answer', standInsAnswerSchema, body);
    },
    turn: async ({ to, request, timeoutMs }) => {
      const body = await mesh.request(to, turnRequest, encode(request), { timeoutMs });
      return decodeNodeMessage('turn answer', turnGrantedSchema, body);
    },
    endUpload: ({ to, request }) =>
      to === self
        ? holder.endUpload(request)
        : mesh.request(to, endUploadRequest, encode(request), { timeoutMs: endUploadTimeoutMs }),
  };
}
