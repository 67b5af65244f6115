/** Adds files and folders by drag and drop or from a file dialog, each as its own pin. */
import type { VNode } from 'preact';
import { useRef, useState } from 'preact/hooks';
import type { AddedContent } from '../../../src/client/generated/types.ts';
import { act, eachOf } from '../actions.tsx';
import { authorization, errorOf, urlOf } from '../api.ts';
import { plural } from '../format.ts';
import { archiveOf, fileOf } from './folder-archive.ts';
import { Meter } from './layout.tsx';

/** `fetch` does not report the progress of an upload. */
function post(
  name: string,
  body: Blob,
  onPercent: (percent: number) => void,
): Promise<AddedContent> {
  return new Promise((resolve, reject) => {
    const sent = new XMLHttpRequest();
    sent.open('POST', urlOf(['v1', 'content'], { name }));
    const type = body instanceof File ? 'application/octet-stream' : body.type;
    for (const header of Object.entries({ ...authorization(), 'content-type': type }))
      sent.setRequestHeader(...header);
    sent.upload.onprogress = ({ loaded, total }) => onPercent((100 * loaded) / total);
    sent.onloadend = () =>
      sent.status === 201
        ? resolve(JSON.parse(sent.responseText))
        : reject(errorOf(sent.status, sent.responseText));
    sent.send(body);
  });
}

/** `blocked` says why nothing can be added now. */
export function Upload({ blocked }: { blocked: string | null }): VNode {
  const input = useRef<HTMLInputElement>(null);
  const [isOver, setOver] = useState(false);
  const [progress, setProgress] = useState<{ name: string; percent: number } | null>(null);

  const add = (items: readonly (File | FileSystemEntry)[]): Promise<void> =>
    act(null, async () => {
      let renames = '';
      try {
        await eachOf(items, async (item) => {
          const { name } = item;
          setProgress({ name, percent: 0 });
          const body =
            item instanceof File ? item : await (item.isFile ? fileOf(item) : archiveOf(item));
          const { renamedFrom } = await post(name, body, (percent) =>
            setProgress({ name, percent }),
          );
          if (renamedFrom)
            renames += ` ${renamedFrom} has the same content, and is now named ${name}.`;
        });
        return `Added ${items.length === 1 ? items[0]?.name : plural(items.length, 'pin')}.${renames}`;
      } finally {
        setProgress(null);
      }
    });

  function onDrop(event: DragEvent): void {
    event.preventDefault();
    setOver(false);
    const items = [...(event.dataTransfer?.items ?? [])].flatMap(
      (item) => item.webkitGetAsEntry() ?? item.getAsFile() ?? [],
    );
    if (items.length > 0 && blocked === null) void add(items);
  }

  function onChosen(): void {
    const files = [...(input.current?.files ?? [])];
    if (input.current) input.current.value = '';
    if (files.length > 0) void add(files);
  }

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
        <span>
          {blocked === null
            ? 'Drop files or folders here to store and index them.'
            : `Nothing can be added: ${blocked}.`}
        </span>
      ) : (
        <span>
          {progress.name} <Meter percent={progress.percent} />
        </span>
      )}
      <button
        type="button"
        class="primary"
        disabled={blocked !== null}
        onClick={() => input.current?.click()}
      >
        Choose files
      </button>
      <input ref={input} type="file" multiple hidden onChange={onChosen} />
    </section>
  );
}
