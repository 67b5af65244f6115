/** The steps that the directed scenarios of edits share. */
import { present } from '#base/assert.ts';
import type { CidText } from '#base/brand.ts';
import type { EditOutcome } from '#base/wire/files/edit-message.ts';
import { broken } from '../scenarios/setup.ts';
import type { SimNode } from '../sim-node-api.ts';
import { journal } from './edit-checks.ts';
import { type EditRequest, submitEdit } from './edit-users.ts';
import type { Stage } from './stage.ts';

export const processOf = ({ fleet }: Stage, node: SimNode) =>
  present(fleet.processOf(node.id), node.id);

/** Returns the function that waits for the answer. */
export function begin(
  stage: Stage,
  forwarder: SimNode,
  request: Partial<EditRequest> & { file: string },
) {
  const answers: EditOutcome[] = [];
  submitEdit(stage.fleet, processOf(stage, forwarder), { name: journal, ...request }, (one) =>
    answers.push(one),
  );
  return (): EditOutcome => {
    stage.waitFor(`the answer for ${request.file}`, () => answers.length > 0);
    return present(answers[0], 'an answer');
  };
}

export function made(stage: Stage, outcome: EditOutcome): CidText {
  if ('cid' in outcome) return outcome.cid;
  return broken(stage.world, 'edit-refused', outcome.message);
}

export const edit = (stage: Stage, request: Partial<EditRequest> & { file: string }): CidText =>
  made(stage, begin(stage, stage.leader, request)());

/** Makes the name, and returns its editor and its other holder. */
export function withName(
  stage: Stage,
  name = journal,
): { editor: SimNode; other: SimNode; cid: CidText } {
  const cid = edit(stage, { name, file: 'first' });
  stage.run(300);
  const { a, b } = stage;
  return a.id < b.id ? { editor: a, other: b, cid } : { editor: b, other: a, cid };
}

/** An edit whose state is stored, and whose editor stands still before it proposes. */
export function stalled(
  stage: Stage,
  editor: SimNode,
  forwarder: SimNode,
  request: Partial<EditRequest> = {},
) {
  const proposal = stage.fleet.delay(editor, 'edit propose');
  const answer = begin(stage, forwarder, { file: 'late', ...request });
  stage.waitFor('the editor proposes', proposal.isCalled);
  return {
    answer,
    resume: (): void => {
      proposal.resume();
      stage.run(500);
    },
  };
}

export function writerOn(stage: Stage): () => CidText {
  let count = 0;
  return () => {
    count += 1;
    return edit(stage, { file: `busy${count}` });
  };
}
