/**
 * Browsing stored files on a real agent, by commands and in Chromium. A previewed file can neither
 * run a script nor make a request.
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type Cluster, createCluster } from '../e2e/cluster.ts';
import { runCommand } from '../e2e/command.ts';
import { docx, relation } from '../unit/search/extract/zip.ts';
import { checkLooks, openBrowser } from './browser.ts';

let cluster: Cluster;
let browser: Awaited<ReturnType<typeof openBrowser>>;
let url = '';

const cli = (...words: string[]) =>
  runCommand(cluster.program, [...words, '--data', cluster.node('master-1').data]);
const follow = (name: string) =>
  browser.page.getByRole('main').getByRole('link', { name, exact: true }).first().click();
const inPage = (expression: string) =>
  expect.poll(() => browser.page.evaluate(expression), { timeout: 30_000 });

/** A second of silence. */
function wave(): Buffer {
  const head = '52494646641f000057415645666d74201000000001000100401f0000401f000001000800';
  return Buffer.concat([Buffer.from(`${head}64617461401f0000`, 'hex'), Buffer.alloc(8000, 128)]);
}

beforeAll(async () => {
  cluster = await createCluster({ names: ['master-1'] });
  cluster.startAll();
  url = cluster.node('master-1').url;
  browser = await openBrowser();
  const probe = `${url}/status?probe`;
  const script = `<script>console.log('ran');fetch('${probe}')</script>`;
  const files: Record<string, string | Buffer> = {
    'page.html': `<h1>A page</h1>${script}<img src="${probe}"><meta http-equiv="refresh" content="0;${probe}">`,
    'picture.svg': `<svg xmlns="http://www.w3.org/2000/svg" width="90" height="90">${script}<image href="${probe}"/><circle cx="45" cy="45" r="40"/></svg>`,
    'notes/read me.md': `# Tides\n\n- the **moon** pulls\n\n|tide|why|\n|-|-|\n|Spring|${'wide'.repeat(30)}|\n\n${script}\n\n![x](${probe}) [link](javascript:alert(1))`,
    'notes/long.txt': 'a line\n'.repeat(300_000),
    'notes/odd/wide.txt': Buffer.from('\ufeffGrüße', 'utf16le'),
    'notes/odd/legacy': Buffer.from('Café', 'latin1'),
    'notes/odd/deep.md': `${'>'.repeat(20_000)} far down`,
    'notes/odd/damaged.png': 'not a picture',
    'notes/odd/archive.zip': 'PK\x03\x04\0\0',
    'notes/odd/100% #1?.txt': '',
    'sound.wav': wave(),
    'paper.pdf': await browser.page.setContent('<h1>A paper</h1>').then(() => browser.page.pdf()),
    ...Object.fromEntries(Array.from({ length: 501 }, (_, i) => [`many/${i}.bin`, ''])),
  };
  for (const [path, content] of Object.entries(files)) {
    mkdirSync(dirname(join(cluster.dir, 'stuff', path)), { recursive: true });
    writeFileSync(join(cluster.dir, 'stuff', path), content);
  }
  await cluster.leader();
  await cli('add', join(cluster.dir, 'stuff'), join(cluster.dir, 'stuff/sound.wav'), '--no-index');
});

afterAll(async () => {
  await browser.close();
  await cluster.stop();
});

test('ls, cat and du take names and paths', async () => {
  const [pins, folder, text, usage, wrong, missing] = await Promise.all([
    cli('ls', '--sort', 'size'),
    cli('ls', 'stuff/notes'),
    cli('cat', 'stuff/notes/read me.md'),
    cli('du', 'stuff', '--limit', '1'),
    cli('cat', 'stuff/notes'),
    cli('ls', 'nothing'),
  ]);
  expect(pins.out).toMatch(/\nstuff +2\.1\d MB .*\nsound\.wav +8\.04 kB /);
  expect(folder.out).toMatch(/\nlong\.txt +2\.10 MB +bafy.*\nodd\/ .*\nread me\.md /);
  expect(text.out).toMatch(/^# Tides/);
  expect(usage.out).toMatch(/^ 2\.12 MB {2}notes\/\n 2\.1\d MB {2}in 6 entries\n$/);
  expect([wrong.exit, missing.exit]).toEqual([2, 3]);
});

test('previews show hostile files, which run nothing and request nothing', async () => {
  const { page } = browser;
  const escapes: string[] = [];
  page.on('response', (answer) => answer.url().includes('probe') && escapes.push(answer.url()));
  page.on('console', (message) => message.text() === 'ran' && escapes.push('a script'));
  await page.goto(`${url}/#/files`);
  await page.getByLabel('Token', { exact: true }).fill(cluster.token('master-1'));
  await page.keyboard.press('Enter');
  await follow('size');
  await expect
    .poll(() => page.locator('tbody .file-name').allTextContents(), { timeout: 30_000 })
    .toEqual(['stuff', 'sound.wav']);
  await checkLooks(page, 'files');
  await follow('stuff');
  await follow('notes/');
  await follow('read me.md');
  await page.getByRole('heading', { name: 'Tides' }).waitFor();
  expect(await page.locator('.preview :is(a, img, script)').count()).toBe(0);
  await checkLooks(page, 'markdown');
  await follow('notes');
  await follow('long.txt');
  await page.getByText('Only the first 200.0 kB').waitFor();
  await follow('stuff');
  await follow('picture.svg');
  await inPage('document.querySelector(".preview img")?.naturalWidth').toBe(90);
  await follow('stuff');
  await follow('page.html');
  await page.frameLocator('iframe').getByRole('heading', { name: 'A page' }).waitFor();
  await follow('stuff');
  await follow('sound.wav');
  await inPage('document.querySelector("audio")?.duration').toBe(1);
  await follow('stuff');
  await follow('paper.pdf');
  await page.locator('iframe[src^="blob:"]').waitFor();
  await expect
    .poll(() => page.frames().some((frame) => frame.url().startsWith('chrome-extension:')), {
      timeout: 20_000,
    })
    .toBe(true);
  expect(escapes).toEqual([]);
});

test('a preview reads other charsets, or says why there is none', async () => {
  const { page } = browser;
  await page.goto(`${url}/#/files`);
  for (const name of ['stuff', 'notes/', 'odd/']) await follow(name);
  for (const [name, shown] of Object.entries({
    'wide.txt': 'Grüße',
    legacy: 'Caf\ufffd',
    'deep.md': 'far down',
    'damaged.png': 'this browser cannot read its format',
    'archive.zip': 'it is not text',
    '100% #1?.txt': 'The file is empty',
  })) {
    await follow(name);
    await page.locator('.preview').getByText(shown).waitFor();
    await follow('odd');
  }
});

test('a large folder comes in sorted pages, and selected pins are removed', async () => {
  const { page } = browser;
  await page.goto(`${url}/#/files`);
  await follow('stuff');
  await follow('many/');
  await follow('Next page');
  await expect.poll(() => page.locator('tbody tr').count(), { timeout: 30_000 }).toBe(1);
  await page.getByText('Entries 501 to 501').waitFor();
  const first = () => page.locator('tbody a').first().textContent();
  expect(await first()).toBe('500.bin');
  await follow('name ↑');
  await page.getByText('Entries 1 to 500').waitFor();
  expect(await first()).toBe('500.bin');
  await page.getByLabel('Name contains').fill('none');
  await page.keyboard.press('Enter');
  await page.getByText('No name contains that.').waitFor();
  await page.getByLabel('Name contains').fill('250');
  await page.keyboard.press('Enter');
  await follow('250.bin');
  await page.getByRole('heading', { name: '250.bin' }).waitFor();
  await follow('Files');
  await page.getByRole('button', { name: 'Select these 2' }).click();
  await page.getByLabel('Select stuff').uncheck();
  await page.getByRole('button', { name: 'Remove 1' }).click();
  await page.getByRole('dialog').getByRole('button', { name: 'Remove' }).click();
  await page.getByRole('heading', { name: /^1 item,/ }).waitFor();
});

test('an upload of several files that breaks off says how far it got', async () => {
  const { page } = browser;
  await page.route('**/v1/content?name=b', (route) => route.abort());
  const files = ['a', 'b', 'c'].map((name) => ({
    name,
    mimeType: 'text/plain',
    buffer: Buffer.from(name),
  }));
  await page.locator('input[type=file][multiple]').setInputFiles(files);
  await page.getByText('The first 1 of 3 are done').waitFor();
});

test('a document shows its extracted text, and says which part was not read', async () => {
  const folder = join(cluster.dir, 'documents');
  const mail = 'From: ann@example.org\nSubject: Birds\nContent-Transfer-Encoding: base64\n\n';
  const files = {
    'report.docx': docx('The marmoset', {
      'word/_rels/document.xml.rels': relation('footer', 'f.xml'),
    }),
    'mail.eml': mail + btoa('The merlin'),
    'note.rtf': "{\\rtf1 The serval of M\\'fcnchen}",
    'front.md': '---\ntitle: Notes\n---\n\n# Heading\n\nIt&#39;s caf&eacute; time.',
  };
  mkdirSync(folder);
  for (const [name, content] of Object.entries(files)) writeFileSync(join(folder, name), content);
  await cli('add', folder);
  await expect
    .poll(async () => (await cli('index', 'status')).out, { timeout: 60_000 })
    .toMatch(
      /1 of the indexed files were partly read.*PARTLY READ.*report.docx +a part is missing/s,
    );
  const { page } = browser;
  await page.goto(`${url}/#/files`);
  for (const [name, ...shown] of [
    ['report.docx', 'The marmoset', 'only a part of this file: a part is missing: word/f.xml'],
    ['mail.eml', 'The merlin'],
    ['note.rtf', 'The serval of München'],
    ['front.md', "It's café time."],
  ] as const) {
    await follow('documents');
    await follow(name);
    for (const text of shown) await page.locator('.preview').getByText(text).waitFor();
  }
  expect(await page.locator('.preview').getByRole('heading').allTextContents()).toEqual([
    'Heading',
  ]);
  expect(await page.locator('.preview pre').textContent()).toBe('title: Notes');
});
