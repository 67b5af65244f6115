/** Runs a change: asks for confirmation and for the token, then reports the outcome. */
import type { ComponentChildren, VNode } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import { ApiError, storedToken, storeToken } from './api.ts';
import { refresh } from './live.ts';
import { onSubmit } from './route.ts';

type Fields = Record<string, string>;

export interface Question {
  readonly title: string;
  /** Text, and any form fields. */
  readonly body: ComponentChildren;
  readonly confirm: string;
  readonly harmful?: boolean;
}

interface Refused {
  readonly reason: string;
  /** What the user had entered. */
  readonly fields: Fields;
}

interface Asked extends Question {
  readonly refused: Refused | null;
  /** It only informs, so there is nothing to cancel. */
  readonly isNotice?: boolean;
  answer(fields: Fields | null): void;
}

interface Toast {
  readonly text: string;
  readonly failed: boolean;
}

const toastMs = 6000;
let show: { question(asked: Asked | null): void; toast(toast: Toast | null): void } | null = null;

/** Resolves with the form's fields, or with null if the user cancels. */
const ask = (question: Question, refused: Refused | null = null): Promise<Fields | null> =>
  new Promise((answer) => show?.question({ ...question, refused, answer }));

/** Resolves once the user has closed it. */
export const inform = (title: string, body: ComponentChildren): Promise<void> =>
  new Promise((closed) => {
    const answer = (): void => closed();
    show?.question({ title, body, confirm: 'Close', refused: null, isNotice: true, answer });
  });

export const tell = (text: string, failed = false): void => show?.toast({ text, failed });

export const tokenFields = (
  <>
    <p>
      <code>bellwether ui</code> prints a link that signs you in. Or paste an API token, or the file
      <code> http.token</code> of this agent's data folder, by default <code>~/.bellwether</code>.
      This tab keeps it until you close it.
    </p>
    <label>
      Token
      <input name="token" type="password" required pattern="\s*[!-~]+\s*" autocomplete="off" />
    </label>
  </>
);

export function keepToken({ token = '' }: Fields): void {
  storeToken(token.trim());
  refresh();
}

/** Returns false if the user gives no token. */
async function hasToken(refusal: string | null): Promise<boolean> {
  if (refusal === null && storedToken() !== null) return true;
  const body = [refusal !== null && <p class="notice bad">{refusal}</p>, tokenFields];
  const fields = await ask({ title: 'Changes need the API token', body, confirm: 'Continue' });
  if (fields !== null) keepToken(fields);
  return fields !== null;
}

/** Changes the items one after another. A failure says how far it got. */
export async function eachOf<T>(
  items: readonly T[],
  change: (item: T) => Promise<void>,
): Promise<void> {
  for (const [done, item] of items.entries())
    await change(item).catch((thrown: Error) => {
      if (done === 0) throw thrown;
      const message = `${thrown.message}. The first ${done} of ${items.length} are done.`;
      throw thrown instanceof ApiError
        ? new ApiError(thrown.status, thrown.code, message)
        : new Error(message);
    });
}

/** `change` resolves with the text that reports its success. Wrong input is asked for again. */
export async function act(
  question: Question | null,
  change: (fields: Fields) => Promise<string>,
): Promise<void> {
  let fields = question === null ? {} : await ask(question);
  for (let refusal: string | null = null; fields !== null && (await hasToken(refusal));)
    try {
      tell(await change(fields));
      break;
    } catch (thrown) {
      const { message } = thrown as Error;
      const isWrongInput = !(thrown instanceof ApiError) || thrown.status === 400;
      if (question !== null && isWrongInput && Object.keys(fields).length > 0) {
        fields = await ask(question, { reason: message, fields });
        refusal = null;
        continue;
      }
      if (!(thrown instanceof ApiError) || (thrown.status !== 401 && thrown.code !== 'scope')) {
        const isUnknown =
          thrown instanceof ApiError && (thrown.status === 0 || thrown.code === 'outcome-unknown');
        tell(`${isUnknown ? 'It may or may not have happened' : 'Refused'}: ${message}`, true);
        break;
      }
      // A token that is too narrow for this change still shows the pages.
      if (thrown.status === 401) storeToken(null);
      // The dialog says where a token comes from, and nobody sends a header here.
      refusal = `The token was refused: ${message.replace(/: send 'Authorization.*/, '')}.`;
    }
  refresh();
}

/** Runs a change that must read something before it can `act`, and reports a failure of that. */
export async function prepare(change: () => Promise<void>): Promise<void> {
  try {
    await change();
  } catch (thrown) {
    tell(`Nothing was changed: ${(thrown as Error).message}`, true);
  }
}

function Dialog({ asked, close }: { asked: Asked; close(): void }): VNode {
  const dialog = useRef<HTMLDialogElement>(null);
  useEffect(() => {
    for (const field of dialog.current?.querySelectorAll<HTMLInputElement>('[name]') ?? [])
      field.value = asked.refused?.fields[field.name] ?? field.value;
    dialog.current?.showModal();
  }, []);
  const end = (fields: Fields | null): void => {
    dialog.current?.close();
    close();
    asked.answer(fields);
  };
  return (
    <dialog ref={dialog} aria-labelledby="question" onCancel={() => end(null)}>
      <form onSubmit={onSubmit(end)}>
        <h2 id="question">{asked.title}</h2>
        {asked.refused && <p class="notice bad">Refused: {asked.refused.reason}</p>}
        {asked.body}
        <div class="buttons">
          {!asked.isNotice && (
            <button type="button" onClick={() => end(null)}>
              Cancel
            </button>
          )}
          <button type="submit" class={asked.harmful ? 'danger' : 'primary'}>
            {asked.confirm}
          </button>
        </div>
      </form>
    </dialog>
  );
}

/** Shows questions and outcomes. A refusal stays until it is dismissed. */
export function Overlays(): VNode {
  const [asked, setAsked] = useState<Asked | null>(null);
  const [toast, setToast] = useState<Toast | null>(null);
  show = { question: setAsked, toast: setToast };
  useEffect(() => {
    const timer = toast?.failed === false ? setTimeout(() => setToast(null), toastMs) : undefined;
    return () => clearTimeout(timer);
  }, [toast]);
  return (
    <>
      {asked && <Dialog key={asked} asked={asked} close={() => setAsked(null)} />}
      <div role="status" class="toasts">
        {toast && (
          <p class={`notice ${toast.failed ? 'bad' : 'good'}`}>
            <span>{toast.text}</span>
            <button type="button" onClick={() => setToast(null)}>
              Dismiss
            </button>
          </p>
        )}
      </div>
    </>
  );
}
