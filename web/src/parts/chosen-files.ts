/** Reads what was dropped or chosen in a file dialog into one kind of tree. No content is read. */

/** A folder's entries by their names. */
export type LocalFolder = Map<string, LocalEntry>;
export type LocalEntry = File | LocalFolder;

async function readEntry(found: FileSystemEntry): Promise<LocalEntry> {
  if (found.isFile)
    return new Promise((resolve, reject) => (found as FileSystemFileEntry).file(resolve, reject));
  const reader = (found as FileSystemDirectoryEntry).createReader();
  const next = () =>
    new Promise<FileSystemEntry[]>((resolve, reject) => reader.readEntries(resolve, reject));
  const folder: LocalFolder = new Map();
  for (let page = await next(); page.length > 0; page = await next())
    for (const child of page) folder.set(child.name, await readEntry(child));
  return folder;
}

function addOnce(folder: LocalFolder, name: string, entry: LocalEntry): void {
  if (folder.has(name)) throw new Error(`two of the items are named ${name}; add them one by one`);
  folder.set(name, entry);
}

export async function treeOfDropped(
  items: readonly (File | FileSystemEntry)[],
): Promise<LocalFolder> {
  const top: LocalFolder = new Map();
  for (const item of items)
    addOnce(top, item.name, item instanceof File ? item : await readEntry(item));
  return top;
}

/** A dialog for a folder gives its files with their paths, and no empty folders. */
export function treeOfChosen(files: readonly File[]): LocalFolder {
  const top: LocalFolder = new Map();
  for (const file of files) {
    let folder = top;
    for (const name of file.webkitRelativePath.split('/').slice(0, -1)) {
      if (!(folder.get(name) instanceof Map)) addOnce(folder, name, new Map());
      folder = folder.get(name) as LocalFolder;
    }
    addOnce(folder, file.name, file);
  }
  return top;
}

export const fileCountOf = (entry: LocalEntry): number =>
  entry instanceof File ? 1 : [...entry.values()].reduce((sum, one) => sum + fileCountOf(one), 0);
