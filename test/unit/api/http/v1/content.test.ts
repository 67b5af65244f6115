import { once } from 'node:events';
import { request as httpRequest } from 'node:http';
import { connect, type Socket } from 'node:net';
import { Readable } from 'node:stream';
import { text as readText } from 'node:stream/consumers';
import { setTimeout as wait } from 'node:timers/promises';
import { gzipSync, zstdCompressSync } from 'node:zlib';
import tar from 'tar-stream';
import { describe, expect, test } from 'vitest';
import { AgentError } from '#base/error.ts';
import type { AddEntry } from '#content/api.ts';
import { pathInside, readTar, writeTar } from '#content/ipld/tar-folder.ts';
import { importUnixfs } from '#content/ipld/unixfs-import.ts';
import { openPorts } from '../open-ports.ts';
import type { TestAgent } from '../test-agent.ts';
import { token } from '../test-agent.ts';

const portOf = openPorts();

async function setUp() {
  const { agent, port } = portOf();
  const { port: number } = await port.listen();
  return { agent, number, url: `http://127.0.0.1:${number}` };
}

const auth = { authorization: `Bearer ${token}` };

/** Waits for a condition that another event brings about, at most a minute. */
async function until(holds: () => boolean): Promise<void> {
  for (let i = 0; i < 6000 && !holds(); i++) await wait(10);
  expect(holds()).toBe(true);
}

type TarEntry = { name: string; type?: 'file' | 'directory' | 'symlink' | 'link'; text?: string };

async function archive(entries: readonly TarEntry[]): Promise<Buffer> {
  const pack = tar.pack();
  for (const { name, type = 'file', text = '' } of entries)
    type === 'file'
      ? pack.entry({ name }, text)
      : pack.entry({ name, type, ...(type === 'symlink' ? { linkname: '/etc/passwd' } : {}) });
  pack.finalize();
  const chunks: Uint8Array[] = [];
  for await (const chunk of pack) chunks.push(chunk as Uint8Array);
  return Buffer.concat(chunks);
}

/** Changes a byte of the first header, and its checksum with it. */
function overwrite(bytes: Buffer, at: number, byte: number): void {
  bytes[at] = byte;
  bytes.fill(' ', 148, 156);
  const sum = bytes.subarray(0, 512).reduce((all, each) => all + each, 0);
  bytes.write(`${sum.toString(8).padStart(6, '0')}\0 `, 148, 'latin1');
}

async function told(entries: AsyncIterable<AddEntry>): Promise<[string, string | null][]> {
  const list: [string, string | null][] = [];
  for await (const { path, content } of entries) {
    if (content === null) {
      list.push([path, null]);
      continue;
    }
    const chunks: Uint8Array[] = [];
    for await (const chunk of content) chunks.push(chunk);
    list.push([path, Buffer.concat(chunks).toString()]);
  }
  return list;
}

describe('reading an archive', () => {
  test('files in order, only empty folders, names tidied', async () => {
    const bytes = await archive([
      { name: './', type: 'directory' },
      { name: './a/', type: 'directory' },
      { name: './a/one.txt', text: 'one' },
      { name: 'empty/', type: 'directory' },
      { name: 'b.txt', text: 'x'.repeat(100_000) },
      { name: 'last', type: 'directory' },
    ]);
    expect(await told(readTar(Readable.from([bytes])))).toEqual([
      ['a/one.txt', 'one'],
      ['empty', null],
      ['b.txt', 'x'.repeat(100_000)],
      ['last', null],
    ]);
  });

  test('a file that the reader skips does not stop the archive', async () => {
    const bytes = await archive([
      { name: 'skipped', text: 'x'.repeat(300_000) },
      { name: 'read', text: 'yes' },
    ]);
    const seen: string[] = [];
    for await (const { path } of readTar(Readable.from([bytes]))) seen.push(path);
    expect(seen).toEqual(['skipped', 'read']);
  });

  test.each([
    ['a way out', [{ name: '../evil', text: 'x' }], "'../evil'"],
    ['an absolute name', [{ name: '/etc/passwd', text: 'x' }], "'/etc/passwd'"],
    ['a link', [{ name: 'link', type: 'symlink' as const }], 'symlink'],
    ['a long name', [{ name: 'é'.repeat(128) }], '255 bytes a name'],
  ])('%s is refused', async (_, entries, named) => {
    const source = Readable.from([await archive(entries)]);
    await expect(told(readTar(source))).rejects.toMatchObject({
      code: 'bad-request',
      message: expect.stringContaining(named),
    });
  });

  test('a sparse file, old or new, and a name that is no UTF-8 are refused by name', async () => {
    const pack = tar.pack();
    const pax = { 'GNU.sparse.major': '1', 'GNU.sparse.name': 'holes' };
    pack.entry({ name: 'GNUSparseFile.0/holes', pax }, '1\n0\n3\nabc');
    pack.finalize();
    const parts: Uint8Array[] = [];
    for await (const part of pack) parts.push(part as Uint8Array);
    const old = await archive([{ name: 'holes', text: 'abc' }]);
    overwrite(old, 156, 'S'.charCodeAt(0));
    const named = await archive([{ name: 'Zo_', text: 'abc' }]);
    overwrite(named, 2, 0xeb);
    const inPax = await archive([{ name: 'Zoë', text: 'abc' }]);
    inPax[inPax.indexOf('ë') + 1] = 0x5f;
    for (const [bytes, why] of [
      [inPax, /'Zo\ufffd_' has a name that is no UTF-8/],
      [gzipSync(named).subarray(0, 30), /^the gzip data is damaged or cut off/],
      [zstdCompressSync(named), /^the input is zstd/],
      [Buffer.alloc(0), /^the tar archive is empty/],
      [Buffer.concat(parts), /'holes' is a sparse file.*--no-read-sparse \(bsdtar/],
      [old, /'holes' is a special or sparse file/],
      [named, /'Zo\ufffd' has a name that is no UTF-8/],
    ] as const)
      await expect(told(readTar(Readable.from([bytes])))).rejects.toMatchObject({
        code: 'bad-request',
        message: expect.stringMatching(why),
      });
  });

  test('a name in a plain header is UTF-8, and may hold U+FFFD', async () => {
    const bytes = await archive([{ name: 'BZh___', text: 'abc' }]);
    for (const [i, byte] of Buffer.from('\ufffd').entries()) overwrite(bytes, 3 + i, byte);
    expect(await told(readTar(Readable.from([bytes])))).toEqual([['BZh\ufffd', 'abc']]);
  });

  test('cut at any place it is refused, never taken as whole', async () => {
    const bytes = await archive([
      { name: 'one', text: 'x'.repeat(700) },
      { name: 'two', text: 'yy' },
    ]);
    for (let cut = 0; cut < bytes.length; cut += 64) {
      // A mark of 1024 zero bytes is the end; what GNU tar pads behind it may be missing.
      const zeros = cut - (bytes.findLastIndex((byte) => byte !== 0) + 1);
      if (zeros >= 1024) continue;
      await expect(told(readTar(Readable.from([bytes.subarray(0, cut)])))).rejects.toMatchObject({
        code: 'bad-request',
      });
    }
  });

  test('noise is refused', async () => {
    const noise = Readable.from([Buffer.alloc(4096, 'n')]);
    await expect(told(readTar(noise))).rejects.toMatchObject({ code: 'bad-request' });
  });
});

test('an archive that was written reads back the same', async () => {
  const items = [
    { path: 'd', type: 'directory' as const, bytes: 0 },
    { path: 'd/a', type: 'file' as const, bytes: 3 },
    { path: 'big', type: 'file' as const, bytes: 200_000 },
  ];
  async function* read({ path }: { path: string }) {
    yield Buffer.from(path === 'big' ? 'b'.repeat(200_000) : 'abc');
  }
  expect(await told(readTar(writeTar(items, read)))).toEqual([
    ['d/a', 'abc'],
    ['big', 'b'.repeat(200_000)],
  ]);
});

test.each([
  ['a/b', 'a/b'],
  ['./a//b/', 'a/b'],
  ['.', null],
])('pathInside %s is %s', (name, path) => expect(pathInside(name)).toBe(path));

describe('over HTTP', () => {
  test('a file goes in and comes back with its size', async () => {
    const { agent, url } = await setUp();
    const body = Buffer.alloc(500_000, 'z');
    const put = await fetch(`${url}/v1/content?name=z.txt&min=1`, {
      method: 'POST',
      body,
      headers: { ...auth, 'content-type': 'application/octet-stream' },
    });
    expect(put.status).toBe(201);
    const { cid, bytes } = (await put.json()) as { cid: string; bytes: number };
    expect(bytes).toBe(500_000);
    expect(put.headers.get('location')).toBe(`/v1/pins/${cid}`);
    expect(agent.stored.get(cid)?.single).toBe(true);
    const got = await fetch(`${url}/v1/content/${cid}`);
    expect(got.headers.get('content-length')).toBe('500000');
    expect(got.headers.get('x-content-type-options')).toBe('nosniff');
    expect(Buffer.from(await got.arrayBuffer()).equals(body)).toBe(true);
    const etag = got.headers.get('etag') ?? '';
    const again = await fetch(`${url}/v1/content/${cid}`, { headers: { 'if-none-match': etag } });
    expect(again.status).toBe(304);
  });

  test('the same content again leaves the pin the copies and labels that were set', async () => {
    const { url } = await setUp();
    const type = { 'content-type': 'application/octet-stream' };
    const add = async (query: string) => {
      const request = { method: 'POST', body: 'some', headers: { ...auth, ...type } };
      const answer = await fetch(`${url}/v1/content?name=a${query}`, request);
      return (await answer.json()) as { cid: string; min: number; max: number };
    };
    const first = await add('');
    expect(first).toMatchObject({ min: 2, max: 3 });
    const wish = { min: 4, max: 5, labels: { team: 'a' }, expiresAt: '2999-01-01T00:00:00Z' };
    const set = await fetch(`${url}/v1/pins/${first.cid}`, {
      method: 'PUT',
      body: JSON.stringify(wish),
      headers: { ...auth, 'content-type': 'application/json' },
    });
    expect(set.status).toBe(200);
    expect(await add('')).toMatchObject({ min: 4, max: 5 });
    const pin = await (await fetch(`${url}/v1/pins/${first.cid}`)).json();
    // Stored anew, it must not go by the end that was set before.
    expect(pin).toMatchObject({ min: 4, max: 5, labels: { team: 'a' }, expiresAt: null });
    expect(await add('&min=1&max=1')).toMatchObject({ min: 1, max: 1 });
  });

  test('an upload that is repeated with its Idempotency-Key is pinned once', async () => {
    const { url } = await setUp();
    const put = async (name: string) => {
      const answer = await fetch(`${url}/v1/content?name=${name}`, {
        method: 'POST',
        body: 'some',
        headers: {
          ...auth,
          'content-type': 'application/octet-stream',
          'idempotency-key': 'upload-7',
        },
      });
      return [answer.status, await answer.json()];
    };
    const first = await put('a');
    expect(first).toMatchObject([201, { version: expect.any(Number) }]);
    expect(await put('a')).toEqual([201, { ...(first[1] as object), task: expect.any(String) }]);
    expect((await put('b'))[0]).toBe(409);
  });

  describe('a Range of a file', () => {
    const text = '0123456789';
    const cid = 'bafkreigh2akiscaildcqabsyg3dfr6chu3fgpregiymsck7e7aqa4s52zy';
    const ask = async (headers: Record<string, string>, method = 'GET', content = text) => {
      const { agent, url } = await setUp();
      const files = new Map([['f', Buffer.from(content)]]);
      agent.stored.set(cid, { files, folders: [], single: true });
      const answer = await fetch(`${url}/v1/content/${cid}`, { method, headers });
      const { status } = answer;
      const [length, range] = ['content-length', 'content-range'].map((name) =>
        answer.headers.get(name),
      );
      return { status, length, range, body: await answer.text() };
    };

    test.each([
      ['bytes=0-', 'bytes 0-9/10', text],
      ['bytes=0-1', 'bytes 0-1/10', '01'],
      ['bytes=4-400', 'bytes 4-9/10', '456789'],
      ['bytes=0-1, 20-', 'bytes 0-1/10', '01'],
      ['bytes=9-', 'bytes 9-9/10', '9'],
      ['bytes=-3', 'bytes 7-9/10', '789'],
      ['bytes=-30', 'bytes 0-9/10', text],
    ])('%s is answered alone', async (asked, range, body) => {
      const length = String(body.length);
      expect(await ask({ range: asked })).toEqual({ status: 206, length, range, body });
      const same = { range: asked, 'if-range': `"${cid}"` };
      expect(await ask(same)).toEqual({ status: 206, length, range, body });
    });

    test.each([
      ['more bytes than it has', { range: 'bytes=0-7,2-9' }],
      ['an invalid range among others', { range: 'bytes=0-1,x' }],
      ['another unit', { range: 'lines=0-1' }],
      ['an end before its beginning', { range: 'bytes=5-2' }],
      ['nothing', { range: 'bytes=-' }],
      ['a part of something else', { range: 'bytes=0-1', 'if-range': '"other"' }],
    ])('%s gets the whole file', async (_, headers) => {
      expect(await ask(headers)).toEqual({ status: 200, length: '10', range: null, body: text });
    });

    test.each(['bytes=10-', 'bytes=10-12', 'bytes=-0', 'bytes=10-,20-'])(
      '%s is 416 with the size',
      async (range) => {
        const refused = await ask({ range });
        expect(refused).toMatchObject({ status: 416, range: 'bytes */10' });
        expect(JSON.parse(refused.body)).toMatchObject({ status: 416, code: 'bad-request' });
      },
    );

    test('is ignored for an empty file and for HEAD', async () => {
      const range = 'bytes=0-1';
      const none = { status: 200, range: null, body: '' };
      expect(await ask({ range }, 'GET', '')).toEqual({ ...none, length: '0' });
      expect(await ask({ range }, 'HEAD')).toEqual({ ...none, length: '10' });
    });
  });

  test.each([
    ['a file', ['f'], true, '3'],
    ['a folder', ['f', 'g'], false, null],
  ])('HEAD of %s reads none of it', async (_, names, single, length) => {
    const { agent, url } = await setUp();
    const cid = 'bafkreigh2akiscaildcqabsyg3dfr6chu3fgpregiymsck7e7aqa4s52zy';
    const files = new Map(names.map((name) => [name, Buffer.from('abc')]));
    agent.stored.set(cid, { files, folders: [], single });
    let read = 0;
    agent.reads.cat = async function* () {
      read += 1;
      yield Buffer.from('abc');
    };
    const answer = await fetch(`${url}/v1/content/${cid}`, { method: 'HEAD' });
    expect([answer.status, answer.headers.get('content-length'), read]).toEqual([200, length, 0]);
  });

  test('a folder goes in as tar and comes back as tar, as a list and file by file', async () => {
    const { url } = await setUp();
    const body = await archive([
      { name: 'a/one.md', text: '# one' },
      { name: 'two', text: '2' },
    ]);
    const put = await fetch(`${url}/v1/content?name=folder`, {
      method: 'POST',
      body,
      headers: { ...auth, 'content-type': 'Application/X-Tar' },
    });
    const { cid, files } = (await put.json()) as { cid: string; files: number };
    expect([put.status, files]).toEqual([201, 2]);
    const list = await (await fetch(`${url}/v1/content/${cid}?list=true`)).json();
    expect(list).toMatchObject({ cid, items: [{ path: 'a/one.md' }, { path: 'two', bytes: 1 }] });
    const whole = await fetch(`${url}/v1/content/${cid}`);
    expect(whole.headers.get('content-type')).toBe('application/x-tar');
    const back = Readable.from([Buffer.from(await whole.arrayBuffer())]);
    expect(await told(readTar(back))).toEqual([
      ['a/one.md', '# one'],
      ['two', '2'],
    ]);
    const one = await fetch(`${url}/v1/content/${cid}/a/one.md`);
    expect(one.headers.get('content-type')).toBe('text/markdown; charset=utf-8');
    expect(await one.text()).toBe('# one');
    const other = 'bafkreigh2akiscaildcqabsyg3dfr6chu3fgpregiymsck7e7aqa4s52zy';
    expect((await fetch(`${url}/v1/content/${other}`)).status).toBe(404);
  });

  test.each([
    [[{ name: 'sub/one', text: '1' }], ['sub/one']],
    [[{ name: 'one', text: '1' }], ['one']],
    [[], []],
  ])('a folder that holds only %o is still that folder', async (files, paths) => {
    const { url } = await setUp();
    const put = await fetch(`${url}/v1/content?name=one`, {
      method: 'POST',
      body: await archive(files),
      headers: { ...auth, 'content-type': 'application/x-tar' },
    });
    const { cid } = (await put.json()) as { cid: string };
    const list = (await (await fetch(`${url}/v1/content/${cid}?list=true`)).json()) as {
      items: { path: string }[];
    };
    expect(list.items.map(({ path }) => path)).toEqual(paths);
  });

  test('a path that comes twice is named as it is in the archive', async () => {
    const { agent, url } = await setUp();
    agent.add = async (entries) => {
      await importUnixfs(
        async () => undefined,
        entries,
        () => undefined,
      );
      throw new Error('it was accepted');
    };
    const body = await archive([{ name: 'a', type: 'directory' }, { name: 'a' }]);
    const headers = { ...auth, 'content-type': 'application/x-tar' };
    const put = await fetch(`${url}/v1/content?name=t`, { method: 'POST', body, headers });
    expect(await put.json()).toMatchObject({
      detail: expect.stringMatching(/^path "a" appears twice/),
    });
  });

  test('an upload that breaks off is no content', async () => {
    const { agent, number, url } = await setUp();
    const upload = httpRequest({
      port: number,
      method: 'POST',
      path: '/v1/content?name=part.bin',
      headers: { ...auth, 'content-type': 'application/octet-stream', 'content-length': 1_000_000 },
    });
    upload.on('error', () => expect(upload.destroyed).toBe(true));
    upload.write(Buffer.alloc(1000));
    await once(upload, 'socket');
    upload.destroy();
    await until(() => upload.closed);
    await fetch(`${url}/livez`);
    expect(agent.stored.size).toBe(0);
  });

  const headOf = (type: string, length: number): string =>
    `POST /v1/content?name=a HTTP/1.1\r\nHost: localhost\r\nContent-Type: ${type}\r\n` +
    `Authorization: ${auth.authorization}\r\nContent-Length: ${length}\r\n\r\n`;

  /** All that is answered to an upload and, on the same connection, to a question after it. */
  function uploadThenAsk(port: number, type: string, body: Uint8Array): Promise<string> {
    const socket = connect(port, '127.0.0.1');
    socket.write(headOf(type, body.length));
    socket.write(body);
    socket.write('GET /livez HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n');
    return readText(socket);
  }

  const refuse = (): never => {
    throw new AgentError('disk-full', 'no room');
  };
  test.each<[string, number, string, Partial<TestAgent>]>([
    ['for what is in it', 400, 'application/x-tar', {}],
    [
      'midway',
      507,
      'application/octet-stream',
      {
        add: async (entries) => {
          for await (const { content } of entries) for await (const _ of content ?? []) refuse();
          return refuse();
        },
      },
    ],
    ['before it was begun', 507, 'application/octet-stream', { add: async () => refuse() }],
  ])('an upload refused %s is %i, and its connection goes on', async (_, status, type, own) => {
    const { agent, number } = await setUp();
    Object.assign(agent, own);
    const body = await archive([
      { name: 'link', type: 'symlink' },
      { name: 'big', text: 'x'.repeat(8_000_000) },
    ]);
    const told = await uploadThenAsk(number, type, body);
    const statuses = [...told.matchAll(/HTTP\/1\.1 (\d+) /g)].map(([, code]) => Number(code));
    expect(statuses).toEqual([status, 200]);
  });

  test('an upload whose caller has left before its turn is refused', async () => {
    const { agent, port } = portOf();
    const { port: number } = await port.listen();
    const left = new Promise((resolve) => {
      port.server.server.once('connection', (socket: Socket) =>
        socket.once('close', () => setImmediate(resolve)),
      );
    });
    const caller = connect(number, '127.0.0.1');
    const { add } = agent;
    const ended = new Promise((resolve) => {
      agent.add = (entries, options, plan) => {
        caller.destroy();
        const adding = left.then(() => add(entries, options, plan));
        resolve(adding.catch((thrown: unknown) => thrown));
        return adding;
      };
    });
    caller.write(`${headOf('application/octet-stream', 9)}half`);
    expect(await ended).toMatchObject({ code: 'bad-request' });
    expect(agent.stored.size).toBe(0);
  });

  test('a slow reader slows the source, one that leaves ends it', async () => {
    const { agent, number, url } = await setUp();
    const cid = 'bafkreigh2akiscaildcqabsyg3dfr6chu3fgpregiymsck7e7aqa4s52zy';
    let given = 0;
    let ended = false;
    agent.reads.ls = async () => [{ path: '', type: 'file', bytes: 1e9 }];
    agent.reads.cat = async function* () {
      try {
        for (; given < 1e9; given += 65_536) yield Buffer.alloc(65_536);
      } finally {
        ended = true;
      }
    };
    const download = httpRequest({ port: number, path: `/v1/content/${cid}` });
    download.end();
    const [response] = (await once(download, 'response')) as [Readable];
    await once(response, 'readable');
    let before = -1;
    await until(() => {
      const still = given === before;
      before = given;
      return still;
    });
    expect(given).toBeLessThan(64e6);
    response.destroy();
    await until(() => ended);
    expect((await fetch(`${url}/livez`)).status).toBe(200);
  });

  test('a client that follows from far back gets every event, however many there are', async () => {
    const { agent, url } = await setUp();
    const count = 1500;
    const type = 'x'.repeat(600);
    for (let i = 0; i < count; i++) agent.emit(type);
    const abort = new AbortController();
    const headers = { accept: 'text/event-stream' };
    const followed = await fetch(`${url}/v1/events?after=0`, { headers, signal: abort.signal });
    agent.emit('newest');
    let text = '';
    for await (const part of followed.body?.pipeThrough(new TextDecoderStream()) ?? []) {
      text += part;
      if (text.includes('event: newest\n')) break;
    }
    const seen = [...text.matchAll(/^id: (\d+)$/gm)].map(([, id]) => Number(id));
    expect(seen).toEqual(Array.from({ length: count + 1 }, (_, i) => i + 1));
    abort.abort();
    await until(() => agent.listeners === 0);
  });

  test('HEAD of an endless or slow response returns only the headers', async () => {
    const { agent, url } = await setUp();
    agent.recovery.backup = () => Promise.reject(new Error('a backup is made'));
    const signal = AbortSignal.timeout(60_000);
    const head = async (path: string, accept: string) => {
      const headers = { ...auth, accept };
      const answer = await fetch(`${url}${path}`, { method: 'HEAD', headers, signal });
      return [answer.status, answer.headers.get('content-type')];
    };
    const events = 'text/event-stream';
    expect(await head('/v1/events', events)).toEqual([200, events]);
    expect(agent.listeners).toBe(0);
    expect(await head('/v1/backup', '*/*')).toEqual([200, 'application/octet-stream']);
  });

  test('a client that resumes after an unknown number starts anew, and gets a notice', async () => {
    const { agent, url } = await setUp();
    agent.emit('first');
    const page = await (await fetch(`${url}/v1/events?after=500`)).json();
    expect(page).toMatchObject({ events: [{ seq: 1 }], next: 1, restarted: true });
    const { nextEvent } = agent;
    for (const isOpen of [true, false]) {
      // Before the history is open nobody can tell; the next event does.
      agent.nextEvent = () => (isOpen ? nextEvent() : null);
      const abort = new AbortController();
      const headers = { accept: 'text/event-stream', 'last-event-id': '500' };
      const followed = await fetch(`${url}/v1/events`, { headers, signal: abort.signal });
      agent.nextEvent = nextEvent;
      agent.emit('newest');
      let text = '';
      for await (const part of followed.body?.pipeThrough(new TextDecoderStream()) ?? []) {
        text += part;
        if (text.includes('event: newest\n')) break;
      }
      expect(text).toMatch(/id: 0\nevent: history-restarted\ndata: .*"after":500[\s\S]*id: 1\n/);
      abort.abort();
      await until(() => agent.listeners === 0);
    }
  });

  test('a stream gives a position to resume from before its first event', async () => {
    const { agent, url } = await setUp();
    for (const [type, id] of [
      ['first', 0],
      ['second', 1],
    ] as const) {
      const abort = new AbortController();
      const headers = { accept: 'text/event-stream' };
      const followed = await fetch(`${url}/v1/events`, { headers, signal: abort.signal });
      expect(followed.headers.get('x-accel-buffering')).toBe('no');
      const reader = followed.body?.pipeThrough(new TextDecoderStream()).getReader();
      expect((await reader?.read())?.value).toMatch(new RegExp(`\\nid: ${id}\\n\\n$`));
      abort.abort();
      await until(() => agent.listeners === 0);
      agent.emit(type);
      const back = { ...headers, 'last-event-id': `${id}` };
      const again = await fetch(`${url}/v1/events`, { headers: back });
      let text = '';
      for await (const part of again.body?.pipeThrough(new TextDecoderStream()) ?? []) {
        text += part;
        if (text.includes(`event: ${type}\n`)) break;
      }
      expect(text.match(/^event: .*$/gm)).toEqual([`event: ${type}`]);
      await until(() => agent.listeners === 0);
    }
  });

  test('followed events arrive as they happen and resume where they broke off', async () => {
    const { agent, url } = await setUp();
    agent.emit('first');
    agent.emit('second');
    expect(await (await fetch(`${url}/v1/events?limit=1`)).json()).toMatchObject({
      events: [{ seq: 1, type: 'first' }],
      next: 1,
    });
    const abort = new AbortController();
    const followed = await fetch(`${url}/v1/events`, {
      headers: { accept: 'text/event-stream', 'last-event-id': '1' },
      signal: abort.signal,
    });
    expect(followed.headers.get('content-type')).toBe('text/event-stream');
    const reader = followed.body?.pipeThrough(new TextDecoderStream()).getReader();
    let text = '';
    agent.emit('third');
    while (!text.includes('third')) text += (await reader?.read())?.value ?? '';
    expect(text).not.toContain('first');
    expect(text).toContain('id: 2\nevent: second\n');
    expect(agent.listeners).toBe(1);
    abort.abort();
    await until(() => agent.listeners === 0);
  });
});
