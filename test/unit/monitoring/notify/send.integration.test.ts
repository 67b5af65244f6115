/** Notifications at a real HTTP server and a real SMTP server. */
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { json, text } from 'node:stream/consumers';
import { SMTPServer } from 'smtp-server';
import { expect, onTestFinished, test } from 'vitest';
import type { Notification } from '../../../../src/monitoring/notify/message.ts';
import { send } from '../../../../src/monitoring/notify/send.ts';
import { serve } from '../../../http-server.ts';

const notification: Notification = {
  cluster: 'flock',
  sender: 'm1',
  alerts: [
    {
      id: 'disk/w1/1',
      rule: 'disk',
      state: 'firing',
      severity: 'warning',
      node: 'w1',
      since: '2030-01-01T00:00:00.000Z',
      resolvedAt: null,
      detail: '<!channel> is full',
      silenced: false,
    },
  ],
};
const { signal } = new AbortController();

async function receiver(status = 200) {
  const got: { url: unknown; authorization: unknown; body: unknown }[] = [];
  const server = await serve(async (request, response) => {
    const { url, headers } = request;
    got.push({ url, authorization: headers.authorization, body: await json(request) });
    // The body never ends.
    response.writeHead(status, { location: '/elsewhere' }).write(`no such hook: ${url}`);
  });
  onTestFinished(server.close);
  return { got, url: server.url };
}

test('a webhook gets the alerts, with a password or a token', async () => {
  const { got, url } = await receiver();
  const dir = mkdtempSync(join(tmpdir(), 'bellwether-send-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const secretFile = join(dir, 'token');
  writeFileSync(secretFile, 'token\r\n');
  await send(
    { type: 'webhook', url: `${url.replace('//', '//me:p%40%@')}/a?b` },
    notification,
    signal,
  );
  await send({ type: 'webhook', url, secretFile }, notification, signal);
  expect(got).toEqual([
    { url: '/a?b', authorization: `Basic ${btoa('me:p@%')}`, body: notification },
    { url: '/', authorization: 'Bearer token', body: notification },
  ]);
});

test('Slack gets text without markup', async () => {
  const { got, url } = await receiver();
  await send({ type: 'slack', url }, notification, signal);
  const line = /\[FIRING\] disk on w1 .*: &lt;!channel&gt; is full$/;
  expect(got[0]?.body).toMatchObject({ text: expect.stringMatching(line) });
});

test.each([302, 404, 500])('status %i is a failure that shows no secret', async (status) => {
  const { got, url } = await receiver(status);
  const sent = send({ type: 'webhook', url: `${url}/secret` }, notification, signal);
  await expect(sent).rejects.toThrow(new Error(`HTTP status ${status}`));
  expect(got).toHaveLength(1);
});

test('a mail reaches all recipients, and a wrong password is reported', async () => {
  const mails: { to: string[]; data: string }[] = [];
  const server = new SMTPServer({
    allowInsecureAuth: true,
    onAuth: ({ username, password }, _, done) =>
      password === 'right' ? done(null, { user: username }) : done(new Error('wrong password')),
    onData: async (stream, { envelope }, done) => {
      mails.push({ to: envelope.rcptTo.map(({ address }) => address), data: await text(stream) });
      done();
    },
  });
  const listener = server.listen(0, '127.0.0.1');
  await once(listener, 'listening');
  onTestFinished(() => new Promise<void>((resolve) => server.close(resolve)));
  const to = ['a@example.org', 'b@example.org'];
  const mail = (password: string): Promise<void> => {
    const url = `smtp://me:${password}@127.0.0.1:${(listener.address() as AddressInfo).port}`;
    return send({ type: 'email', url, from: 'agent@example.org', to }, notification, signal);
  };
  await expect(mail('other')).rejects.toThrow('wrong password');
  await mail('right');
  expect(mails).toEqual([{ to, data: expect.stringContaining('Subject: [FIRING] disk on w1') }]);
});
