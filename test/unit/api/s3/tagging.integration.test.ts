/** The tags of objects, of folders, and of files that S3 did not write. */
import { Readable } from 'node:stream';
import * as aws from '@aws-sdk/client-s3';
import { expect, test, vi } from 'vitest';
import { tagsHeaderOfXml } from '#api/s3/tagging.ts';
import { currentCallerCheck } from '#cluster/replica/caller-check.ts';
import { attributesOfEntry } from '#content/ipld/attributes.ts';
import { parseCid } from '#content/ipld/cid-text.ts';
import { loadEntry, resolvePath } from '#content/ipld/resolve-path.ts';
import { blockLoader } from '#files/pins/references.ts';
import { completionOf, xmlTexts } from '../../../e2e/s3-requests.ts';
import type { TestAgent } from '../http/test-agent.ts';
import { useS3Ports } from './port.ts';

const open = await useS3Ports();

function xmlOf(query: string): string {
  const tags = [...new URLSearchParams(query)].map(
    ([key, value]) => `<Tag><Key>${key}</Key><Value>${value}</Value></Tag>`,
  );
  return `<Tagging><TagSet>${tags.join('')}</TagSet></Tagging>`;
}
const body = xmlOf('k=v');

test.each(['a', 'a/'])('tags of %s come and go, and change nothing else', async (Key) => {
  const { sdk, send, root } = await open();
  const object = { Bucket: 'home', Key, VersionId: 'null' };
  await send(`PUT /home/${Key}`, { headers: { 'content-type': 'a/b', 'x-amz-meta-n': '1' } });
  const before = root();
  const listing = (await send('GET /home')).text;
  const TagSet = [
    { Key: '__proto__', Value: '' },
    { Key: 'ü +', Value: 'a=b/c' },
  ];
  await sdk.send(new aws.PutObjectTaggingCommand({ ...object, Tagging: { TagSet } }));
  expect((await sdk.send(new aws.GetObjectTaggingCommand(object))).TagSet).toEqual(TagSet);
  const { headers } = await send(`GET /home/${Key}`);
  expect(headers).toMatchObject({ 'x-amz-tagging-count': '2', 'x-amz-meta-n': '1' });
  expect(headers).not.toHaveProperty('x-amz-tagging');
  expect((await send('GET /home')).text).toBe(listing);
  await sdk.send(new aws.DeleteObjectTaggingCommand(object));
  expect((await sdk.send(new aws.GetObjectTaggingCommand(object))).TagSet).toEqual([]);
  expect(root()).toBe(before);
});

test.each([undefined, { mode: 0o755, mtime: '1700000000.123456789' }])(
  'an added file with the attributes %j keeps them, its ETag and its date',
  async (attributes) => {
    const { agent, send, root } = await open();
    const entries = Readable.from([
      { path: 'a', attributes, content: Readable.from([Buffer.from('text')]) },
    ]);
    await agent.pinset.names.edit(agent.access.owner, { name: 'home' }, [
      { type: 'put', path: 'a.txt', content: { entries } },
    ]);
    const {
      date: _,
      'x-amz-request-id': _id,
      ...headers
    } = (await send('GET /home/a.txt')).headers;
    await send('PUT /home/a.txt?tagging', { body });
    expect(await send('GET /home/a.txt')).toMatchObject({
      text: 'text',
      headers: { ...headers, 'x-amz-tagging-count': '1' },
    });
    const top = parseCid(`${root()}`, 'root');
    const load = blockLoader(agent, top);
    const entry = await loadEntry(await resolvePath(top, ['a.txt'], load), load);
    expect(attributesOfEntry(entry)).toMatchObject(attributes ?? {});
  },
);

test.each(['b', 'b/'])('a copy to %s takes its tags by their own directive', async (key) => {
  const { send } = await open();
  await send('PUT /home/a', { headers: { 'x-amz-tagging': 'old' } });
  const table: [Record<string, string>, string[]][] = [
    [{ 'x-amz-tagging': 'new' }, ['old']],
    [{ 'x-amz-tagging-directive': 'REPLACE', 'x-amz-tagging': 'new' }, ['new']],
    [{ 'x-amz-metadata-directive': 'REPLACE' }, ['old']],
    [{ 'x-amz-tagging-directive': 'REPLACE' }, []],
  ];
  for (const [headers, keys] of table) {
    await send(`PUT /home/${key}`, { headers: { 'x-amz-copy-source': 'home/a', ...headers } });
    expect(xmlTexts(await send(`GET /home/${key}?tagging`), 'Key')).toEqual(keys);
  }
});

/** An edit checks its caller after its API has read the object, and before it takes its turn. */
function beforeNextEdit({ access: { tokens } }: TestAgent, run: () => Promise<unknown>): void {
  const { callerOfKey } = tokens;
  const spy = vi.spyOn(tokens, 'callerOfKey').mockImplementation(async (...given) => {
    if (currentCallerCheck() !== null) {
      spy.mockRestore();
      expect(await run()).toMatchObject({ ok: true });
    }
    return callerOfKey(...given);
  });
}

test.each(['PUT', 'DELETE'])('tagging does not fail a %s with If-Match', async (method) => {
  const { agent, send } = await open();
  const { etag = '' } = (await send('PUT /home/a')).headers;
  const tag = vi.fn(() => send('PUT /home/a?tagging', { body }));
  beforeNextEdit(agent, tag);
  expect((await send(`${method} /home/a`, { headers: { 'if-match': etag } })).text).toBe('');
  expect(tag).toHaveBeenCalled();
});

test.each(['a', 'a/'])('a copy of %s onto itself undoes no tagging', async (key) => {
  const { agent, send } = await open();
  await send(`PUT /home/${key}`);
  beforeNextEdit(agent, () => send(`PUT /home/${key}?tagging`, { body }));
  const headers = { 'x-amz-copy-source': `home/${key}`, 'x-amz-metadata-directive': 'REPLACE' };
  expect((await send(`PUT /home/${key}`, { headers })).json.code).toBe('SlowDown');
});

test.each(['a', 'a/'])('tagging %s undoes no write that came after its read', async (key) => {
  const { agent, send, keys } = await open();
  async function tagAfter(method: string) {
    await send(`PUT /home/${key}`);
    const headers = { 'x-amz-meta-n': 'new' };
    beforeNextEdit(agent, () => send(`${method} /home/${key}`, { headers }));
    return send(`PUT /home/${key}?tagging`, { body });
  }
  await tagAfter('PUT');
  expect((await send(`HEAD /home/${key}`)).headers).toMatchObject({
    'x-amz-meta-n': 'new',
    'x-amz-tagging-count': '1',
  });
  expect((await tagAfter('DELETE')).json.code).toBe('NoSuchKey');
  expect(await keys()).toEqual([]);
});

test('the largest tags fit a folder and an upload', async () => {
  const { send } = await open();
  const query = Array.from({ length: 10 }, (_, n) => `${n}${'字'.repeat(127)}=${'字'.repeat(256)}`);
  const headers = { 'x-amz-tagging': Buffer.from(query.join('&')).toString('latin1') };
  await send('PUT /home/d/', { headers });
  const begun = await send('POST /home/d/a?uploads', { headers });
  const upload = `/home/d/a?uploadId=${xmlTexts(begun, 'UploadId')}`;
  await send(`PUT ${upload}&partNumber=1`, { body });
  await send(`POST ${upload}`, { body: completionOf([Buffer.from(body)]) });
  for (const key of ['d/', 'd/a'])
    expect((await send(`HEAD /home/${key}`)).headers['x-amz-tagging-count'], begun.text).toBe('10');
});

test('bad tags are refused in XML and in the header, and change nothing', async () => {
  const { send, root } = await open();
  await send('PUT /home/a', { headers: { 'x-amz-tagging': 'k=v' } });
  const before = root();
  const table: [query: string, code: string, inHeader?: string][] = [
    [[...'abcdefghijk'].join('&'), 'BadRequest'],
    ['a=1&a=2', 'InvalidTag', 'InvalidArgument'],
    ['k'.repeat(129), 'InvalidTag'],
    [`k=${'v'.repeat(257)}`, 'InvalidTag'],
    ['=v', 'InvalidTag'],
    ['aws:k=v', 'InvalidTag'],
    ['k=a,b', 'InvalidTag'],
    ['k=%FF', 'InvalidTag'],
  ];
  for (const [query, code, inHeader = code] of table) {
    expect((await send('PUT /home/a?tagging', { body: xmlOf(query) })).json.code).toBe(code);
    expect((await send('PUT /home/a', { headers: { 'x-amz-tagging': query } })).json.code).toBe(
      inHeader,
    );
  }
  for (const xml of ['', '<Tagging/>', body.slice(0, -12), body.replaceAll('Tag>', 'Tog>')]) {
    expect((await send('PUT /home/a?tagging', { body: xml })).json.code).toBe('MalformedXML');
    expect(() => tagsHeaderOfXml(Buffer.from(xml))).toThrow('not valid');
  }
  expect((await send('DELETE /home/a?tagging&versionId=3')).json.code).toBe('NoSuchVersion');
  expect(root()).toBe(before);
});

test("a form's tags become a header", () => {
  expect(tagsHeaderOfXml(Buffer.from(xmlOf('b=ü %2B&a')))).toBe('a=&b=%C3%BC+%2B');
});
