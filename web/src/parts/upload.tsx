/** Takes files and folders by drag and drop or from a file dialog, and shows their progress. */
import type { VNode } from 'preact';
import { useRef, useState } from 'preact/hooks';
import type { FilePage, Pin } from '#api/client/generated/types.ts';
import { prepare } from '../actions.tsx';
import { authorization, errorOf, get, urlOf } from '../api.ts';
import { type LocalEntry, type LocalFolder, treeOfChosen, treeOfDropped } from './chosen-files.ts';
import { archiveOf } from './folder-archive.ts';
import { Meter } from './layout.tsx';

const askEveryMs = 1000;

interface UploadRequest {
  readonly method: 'POST' | 'PUT';
  readonly url: string;
  readonly headers?: Readonly<Record<string, string>>;
  /** A folder is sent as tar. */
  readonly entry: LocalEntry;
  /** Stands beside the progress. */
  readonly title: string;
  /** Set if the upload becomes a pin of this name. */
  readonly pinName?: string;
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

/** How far the copies that the agent waits for have come. Only its answer has the CID. */
async function percentCopied(name: string): Promise<number> {
  const newest = { name, sort: 'date', descending: 'true', limit: 1 };
  const [listed] = (await get<FilePage>(urlOf(['v1', 'files'], newest))).pins;
  if (listed === undefined) return 0;
  const { copies, min, bytes } = await get<Pin>(urlOf(['v1', 'pins', listed.cid]));
  const shares = copies.map(({ verified, status }) =>
    verified ? 1 : Math.min(1, (status?.bytesDone ?? 0) / (bytes || 1)),
  );
  const best = shares.sort((a, b) => b - a).slice(0, min);
  return (100 * best.reduce((sum, share) => sum + share, 0)) / min;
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
    const { title, pinName } = request;
    let isSent = false;
    let hasEnded = false;
    function show(percent: number): void {
      isSent = percent >= 100;
      setProgress({ title, percent });
    }
    async function showCopies(): Promise<void> {
      if (!isSent) return;
      const percent = pinName === undefined ? 100 : await percentCopied(pinName).catch(() => 0);
      if (!hasEnded) setProgress({ title: `${title}: making copies`, percent });
    }
    const timer = setInterval(showCopies, askEveryMs);
    show(0);
    return transmit<Answer>(request, show).finally(() => {
      hasEnded = true;
      clearInterval(timer);
      setProgress(null);
    });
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
