/** Adds to the top level of the tree: a folder becomes a name, and a file a pin. */
import type { VNode } from 'preact';
import type { AddedContent, NamePage, NameWritten } from '#api/client/generated/types.ts';
import { act, eachOf } from '../actions.tsx';
import { get, send, urlOf } from '../api.ts';
import { plural } from '../format.ts';
import { goTo } from '../route.ts';
import { fileCountOf, type LocalEntry, type LocalFolder } from './chosen-files.ts';
import { type SendUpload, Upload } from './upload.tsx';

/** A cluster has no more. */
export const namesMax = 1000;
const nameCharactersMax = 63;

/** The nearest text that a name can have. */
const suggestedName = (title: string): string =>
  title
    .normalize('NFKD')
    .replace(/\p{M}/gu, '')
    .toLowerCase()
    .replace(/[^a-z0-9]+/g, '-')
    .slice(0, nameCharactersMax)
    .replace(/^-|-$/g, '') || 'folder';

const NameField = (props: { suggested?: string; required?: boolean }): VNode => (
  <label>
    Name, in lower-case letters, digits and hyphens
    <input
      name="name"
      defaultValue={props.suggested}
      required={props.required}
      maxLength={nameCharactersMax}
    />
  </label>
);

/** Refuses before a long upload starts. The write itself is made only if the name is still free. */
async function urlOfNewName(name: string, ...below: string[]): Promise<string> {
  if (!/^[a-z0-9]([a-z0-9-]*[a-z0-9])?$/.test(name))
    throw new Error('a name has only lower-case letters, digits and inner hyphens');
  const { names } = await get<NamePage>(urlOf(['v1', 'names'], { limit: namesMax }));
  if (names.some((one) => one.name === name))
    throw new Error(`@${name} exists. Choose another name, or open it and upload there`);
  return urlOf(['v1', 'names', name, 'files', ...below], { expectedVersion: 0 });
}

/** Resolves with a remark for the report, which is mostly empty. */
async function addPin(name: string, entry: LocalEntry, upload: SendUpload): Promise<string> {
  const url = urlOf(['v1', 'content'], { name });
  const { renamedFrom } = await upload<AddedContent>({
    method: 'POST',
    url,
    entry,
    title: name,
    pinName: name,
  });
  return renamedFrom ? ` ${renamedFrom} and ${name} have the same content, and share one pin.` : '';
}

const addFiles = (files: readonly File[], upload: SendUpload): Promise<void> =>
  act(null, async () => {
    let remarks = '';
    await eachOf(files, async (file) => {
      remarks += await addPin(file.name, file, upload);
    });
    return `Added ${files.length === 1 ? files[0]?.name : plural(files.length, 'pin')}.${remarks}`;
  });

const addFolder = (title: string, entry: LocalFolder, upload: SendUpload): Promise<void> =>
  act(
    {
      title: `Upload ${title}`,
      body: (
        <>
          <p>
            With a name, the folder can be edited and keeps its earlier versions. Without one, it is
            stored as a read-only pin.
          </p>
          <NameField suggested={suggestedName(title)} />
        </>
      ),
      confirm: `Upload ${plural(fileCountOf(entry), 'file')}`,
    },
    async ({ name = '' }) => {
      if (name === '') return `Added ${title}.${await addPin(title, entry, upload)}`;
      await upload<NameWritten>({ method: 'PUT', url: await urlOfNewName(name, ''), entry, title });
      return `Added ${title} as @${name}.`;
    },
  );

async function store(chosen: LocalFolder, upload: SendUpload): Promise<void> {
  const files = [...chosen.values()].filter((entry) => entry instanceof File);
  if (files.length > 0) await addFiles(files, upload);
  for (const [title, entry] of chosen)
    if (entry instanceof Map) await addFolder(title, entry, upload);
}

const makeName = (): Promise<void> =>
  act(
    { title: 'New folder', body: <NameField required />, confirm: 'Make' },
    async ({ name = '' }) => {
      await send('POST', await urlOfNewName(name), { changes: [{ type: 'mkdir', path: '' }] });
      goTo('files', { cid: `@${name}` });
      return `@${name} is made.`;
    },
  );

export const TopUpload = ({ blocked }: { blocked: string | null }): VNode => (
  <Upload
    invitation="Drop files or folders here to store and index them."
    blocked={blocked}
    store={store}
    makeFolder={makeName}
  />
);
