/** Takes files and folders by drag and drop or from a file dialog, and shows their progress. */
import type { VNode } from 'preact';
import { useRef, useState } from 'preact/hooks';
import { prepare } from '../actions.tsx';
import { authorization, errorOf } from '../api.ts';
import { type LocalEntry, type LocalFolder, treeOfChosen, treeOfDropped } from './chosen-files.ts';
import { archiveOf } from './folder-archive.ts';
import { Meter } from './layout.tsx';

interface UploadRequest {
  readonly method: 'POST' | 'PUT';
  readonly url: string;
  readonly headers?: Readonly<Record<string, string>>;
  /** A folder is sent as tar. */
  readonly entry: LocalEntry;
  /** Stands beside the progress. */
  readonly title: string;
}

export type SendUpload = <Answer>(request: UploadRequest) => Promise<Answer>;

/** `fetch` does not report the progress of an upload. */
function transmit<Answer>(
  { method, url, headers, entry }: UploadRequest,
  onPercent: (percent: number) => void,
): Promise<Answer> {
  return new Promise((resolve, reject) => {
    const sent = new XMLHttpRequest();
    sent.open(method, url);
    const type = entry instanceof File ? 'application/octet-stream' : 'application/x-tar';
    for (const header of Object.entries({ ...authorization(), ...headers, 'content-type': type }))
      sent.setRequestHeader(...header);
    sent.upload.onprogress = ({ loaded, total }) => onPercent((100 * loaded) / total);
    sent.onloadend = () =>
      sent.status === 200 || sent.status === 201
        ? resolve(JSON.parse(sent.responseText))
        : reject(errorOf(sent.status, sent.responseText));
    sent.send(entry instanceof File ? entry : archiveOf(entry));
  });
}

interface UploadProps {
  readonly invitation: string;
  /** Why nothing can be added now. */
  readonly blocked: string | null;
  store(chosen: LocalFolder, send: SendUpload): Promise<void>;
  makeFolder(): void;
}

export function Upload({ invitation, blocked, store, makeFolder }: UploadProps): VNode {
  const filesInput = useRef<HTMLInputElement>(null);
  const folderInput = useRef<HTMLInputElement>(null);
  const [isOver, setOver] = useState(false);
  const [progress, setProgress] = useState<{ title: string; percent: number } | null>(null);

  const send: SendUpload = <Answer,>(request: UploadRequest) => {
    const show = (percent: number): void => setProgress({ title: request.title, percent });
    show(0);
    return transmit<Answer>(request, show).finally(() => setProgress(null));
  };

  function onDrop(event: DragEvent): void {
    event.preventDefault();
    setOver(false);
    const items = [...(event.dataTransfer?.items ?? [])].flatMap(
      (item) => item.webkitGetAsEntry() ?? item.getAsFile() ?? [],
    );
    if (items.length > 0 && blocked === null)
      void prepare(async () => store(await treeOfDropped(items), send));
  }

  function onChosen({ currentTarget: input }: { currentTarget: HTMLInputElement }): void {
    const files = [...(input.files ?? [])];
    input.value = '';
    if (files.length > 0) void prepare(() => store(treeOfChosen(files), send));
  }

  const disabled = blocked !== null;
  return (
    <section
      aria-label="Upload"
      class={isOver ? 'drop over' : 'drop'}
      onDrop={onDrop}
      onDragLeave={() => setOver(false)}
      onDragOver={(event) => {
        event.preventDefault();
        setOver(true);
      }}
    >
      {progress === null ? (
        <span>{blocked === null ? invitation : `Nothing can be added: ${blocked}.`}</span>
      ) : (
        <span>
          {progress.title} <Meter percent={progress.percent} />
        </span>
      )}
      <span class="buttons">
        <button
          type="button"
          class="primary"
          disabled={disabled}
          onClick={() => filesInput.current?.click()}
        >
          Choose files
        </button>
        <button type="button" disabled={disabled} onClick={() => folderInput.current?.click()}>
          Choose a folder
        </button>
        <button type="button" disabled={disabled} onClick={makeFolder}>
          New folder
        </button>
      </span>
      <input ref={filesInput} type="file" multiple hidden onChange={onChosen} />
      <input
        ref={folderInput}
        type="file"
        hidden
        onChange={onChosen}
        {...{ webkitdirectory: true }}
      />
    </section>
  );
}
