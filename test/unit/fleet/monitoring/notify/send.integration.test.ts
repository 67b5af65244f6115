/** Notifications at a real HTTP server and a real SMTP server. */
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { json, text } from 'node:stream/consumers';
import { SMTPServer, type SMTPServerOptions } from 'smtp-server';
import { expect, onTestFinished, test } from 'vitest';
import type { ReceiverConfig } from '#cluster/config/monitoring-schema.ts';
import type { Notification } from '#fleet/monitoring/notify/message.ts';
import { sendNotification } from '#fleet/monitoring/notify/send.ts';
import { createCa } from '../../../../certificates.ts';
import { serve } from '../../../../http-server.ts';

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
  await sendNotification(
    { type: 'webhook', url: `${url.replace('//', '//me:p%40%@')}/a?b` },
    notification,
    signal,
  );
  await sendNotification({ type: 'webhook', url, secretFile }, notification, signal);
  expect(got).toEqual([
    { url: '/a?b', authorization: `Basic ${btoa('me:p@%')}`, body: notification },
    { url: '/', authorization: 'Bearer token', body: notification },
  ]);
});

test('Slack gets text without markup', async () => {
  const { got, url } = await receiver();
  await sendNotification({ type: 'slack', url }, notification, signal);
  const line = /\[FIRING\] disk on w1 .*: &lt;!channel&gt; is full$/;
  expect(got[0]?.body).toMatchObject({ text: expect.stringMatching(line) });
});

test.each([302, 404, 500])('status %i is a failure that shows no secret', async (status) => {
  const { got, url } = await receiver(status);
  const sent = sendNotification({ type: 'webhook', url: `${url}/secret` }, notification, signal);
  await expect(sent).rejects.toThrow(new Error(`HTTP status ${status}`));
  expect(got).toHaveLength(1);
});

/** A server that knows the password `right`, and refuses gone@ and busy@. */
async function mailServer(options: SMTPServerOptions) {
  const mails: { to: string[]; isSecure: boolean; data: string }[] = [];
  const codes: Record<string, number> = { 'gone@example.org': 550, 'busy@example.org': 451 };
  const server = new SMTPServer({
    onAuth: ({ username, password }, _, done) =>
      password === 'right' ? done(null, { user: username }) : done(new Error('wrong password')),
    onRcptTo: ({ address }, _, done) => {
      const responseCode = codes[address];
      done(responseCode ? Object.assign(new Error('not now'), { responseCode }) : undefined);
    },
    onData: async (stream, { envelope, secure }, done) => {
      const to = envelope.rcptTo.map(({ address }) => address);
      mails.push({ to, isSecure: secure, data: await text(stream) });
      done();
    },
    ...options,
  });
  server.on('error', () => undefined); // a client that distrusts it breaks off the handshake
  const listener = server.listen(0, '127.0.0.1');
  await once(listener, 'listening');
  onTestFinished(() => new Promise<void>((resolve) => server.close(resolve)));
  const mail = (login: string, more: Partial<ReceiverConfig> = {}) => {
    const url = `${login}@127.0.0.1:${(listener.address() as AddressInfo).port}`;
    const addresses = { from: 'agent@example.org', to: ['a@example.org'] };
    return sendNotification({ type: 'email', url, ...addresses, ...more }, notification, signal);
  };
  return { mails, mail };
}

test('a mail reaches all recipients, and a wrong password is reported', async () => {
  const { mails, mail } = await mailServer({ disabledCommands: ['STARTTLS'] });
  await expect(mail('smtp://me:other')).rejects.toThrow('wrong password');
  const to = ['a@example.org', 'B <b@example.org>'];
  expect(await mail('smtp://me:right', { from: 'Fleet, Alerts <f@example.org>', to })).toEqual([]);
  expect(mails).toMatchObject([{ to: ['a@example.org', 'b@example.org'], isSecure: false }]);
  expect(mails[0]?.data).toContain('Subject: [FIRING] disk on w1');
  expect(mails[0]?.data).toContain('From: "Fleet, Alerts" <f@example.org>');
});

test('STARTTLS is used on loopback too, and refused recipients are named', async () => {
  const { mails, mail } = await mailServer({});
  const to = ['gone@example.org', 'Busy <busy@example.org>', 'a@example.org'];
  expect(await mail('smtp://me:right', { to })).toEqual([
    { recipient: to[0], reason: '550 not now', isTemporary: false },
    { recipient: to[1], reason: '451 not now', isTemporary: true },
  ]);
  await expect(mail('smtp://me:right', { to: ['gone@example.org'] })).rejects.toThrow(
    'refused: gone@example.org (550 not now)',
  );
  expect(mails).toMatchObject([{ to: ['a@example.org'], isSecure: true }]);
});

test("a server with a private CA needs the receiver's caFile", async () => {
  const dir = mkdtempSync(join(tmpdir(), 'bellwether-send-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const ca = createCa(dir);
  const { certFile, keyFile } = ca.issue('mail', 'IP:127.0.0.1');
  const tls = { secure: true, cert: readFileSync(certFile), key: readFileSync(keyFile) };
  const { mails, mail } = await mailServer(tls);
  const login = 'smtps://me:right';
  await expect(mail(login)).rejects.toThrow(/certificate; the receiver's caFile must name/);
  await expect(mail(login, { caFile: keyFile })).rejects.toThrow('holds no PEM certificate');
  await mail(login, { caFile: ca.certFile });
  expect(mails).toHaveLength(1);
});
