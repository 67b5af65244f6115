/** One table of writes to a name runs through every API that edits names, with the same outcome. */
import { text } from 'node:stream/consumers';
import { describe, expect, onTestFinished, test } from 'vitest';
import { createDialect } from '#api/http/compat/kubo/dialect.ts';
import { createHttpServer } from '#api/http/server/server.ts';
import type { TokenRequest } from '#cluster/access/api.ts';
import { changeSettings } from '#files/names/changes.ts';
import { uploadByForm } from '../../../e2e/s3-forms.ts';
import { sendS3, uploadInParts } from '../../../e2e/s3-requests.ts';
import { useS3Ports } from '../s3/port.ts';

const open = await useS3Ports();
type Opened = Awaited<ReturnType<typeof open>>;
type Target = Awaited<ReturnType<Opened['targetOf']>>;

const content = 'x'.repeat(1000);

/** Writes `content` to a path of the name `home`. Returns the text of the refusal, or null. */
type Api = (opened: Opened, target: Target, path: string) => Promise<string | null>;

async function inject({ agent }: Opened, { token }: Target, url: string, isKubo: boolean) {
  const onBug = (bug: unknown): never => expect.fail(String(bug));
  const options = { host: '127.0.0.1', port: 0, names: [], version: '0', onBug };
  const { server, close } = createHttpServer(
    agent,
    options,
    isKubo ? createDialect(agent, '0') : undefined,
  );
  onTestFinished(close);
  const form = `--b\r\nContent-Disposition: form-data; name="file"\r\n\r\n${content}\r\n--b--\r\n`;
  const type = isKubo ? 'multipart/form-data; boundary=b' : 'application/octet-stream';
  const { statusCode, body } = await server.inject({
    method: isKubo ? 'POST' : 'PUT',
    url,
    headers: { authorization: `Bearer ${token}`, 'content-type': type },
    payload: isKubo ? form : content,
  });
  return statusCode < 400 ? null : body;
}

const refusalIn = ({ ok, text }: { ok: boolean; text: string }) => (ok ? null : text);

const apis: Record<string, Api> = {
  'PUT /v1/names': (opened, target, path) =>
    inject(opened, target, `/v1/names/home/files/${path}`, false),
  // Only a token for one name makes that name the root of these commands.
  "kubo's files write": async (opened, { scope }, path) => {
    const url = `/api/v0/files/write?arg=/${path}&create=true&parents=true`;
    return inject(opened, await opened.targetOf({ scope, only: 'home' }), url, true);
  },
  PutObject: (_, target, path) =>
    sendS3(target, `PUT /home/${path}`, { body: content }).then(refusalIn),
  'a POST form': (_, target, path) =>
    uploadByForm(target, 'home', decodeURIComponent(path), content).then(refusalIn),
  'a multipart upload': (_, target, path) =>
    uploadInParts(target, `/home/${path}`, [Buffer.from(content)]).then(refusalIn),
};

interface Case {
  readonly path?: string;
  readonly token?: Partial<TokenRequest>;
  readonly settings?: object;
  /** A part of the refusal. The name then stays as it was. */
  readonly refused?: string | RegExp;
}

const cases: Record<string, Case> = {
  'a new path in new folders': { path: 'a/b/c' },
  'a token for the name': { token: { only: 'home' } },
  'a token that may only read': { token: { scope: 'read' }, refused: 'this needs write' },
  'a file in the way': { path: 'file/below', refused: /is a file|file already exists/ },
  'room within the quota': { settings: { quotaBytes: 2000 } },
  'no room within the quota': { settings: { quotaBytes: 1000 }, refused: 'has a quota of 1000' },
  'a name that follows another': {
    settings: { follow: { source: '/ipns/example.org', seen: [], error: null } },
    refused: 'follows /ipns/example.org',
  },
};

describe.each(Object.entries(cases))('a write with %s', (_, { path = 'new', ...one }) => {
  test.each(Object.entries(apis))('through %s', async (_, api) => {
    const opened = await open();
    const { agent, root } = opened;
    await opened.send('PUT /home/file');
    await changeSettings(agent, { name: 'home', timeoutMs: 1000 }, (old) => ({
      ...old,
      ...one.settings,
    }));
    const before = root();
    const refusal = await api(opened, await opened.targetOf(one.token), path);
    if (one.refused === undefined) {
      expect(refusal).toBeNull();
      expect(await text(agent.reads.cat(`${root()}`, path))).toBe(content);
      return;
    }
    expect(refusal).toMatch(one.refused);
    expect(root()).toBe(before);
  });
});
