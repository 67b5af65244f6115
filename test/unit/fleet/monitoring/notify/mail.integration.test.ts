import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { SMTPServer } from 'smtp-server';
import { expect, onTestFinished, test, vi } from 'vitest';
import { sendNotification } from '#fleet/monitoring/notify/send.ts';
import { createCa } from '../../../../certificates.ts';
import { scratchHome } from '../../../cli/command-line.ts';

test('a receiver with a caFile sends no password to a server without TLS', async () => {
  const onAuth = vi.fn((_login, _session, done) => done(null, { user: 'me' }));
  const server = new SMTPServer({ disabledCommands: ['STARTTLS'], onAuth });
  const listener = server.listen(0, '127.0.0.1');
  await once(listener, 'listening');
  onTestFinished(() => new Promise<void>((resolve) => server.close(resolve)));
  const url = `smtp://me:secret@127.0.0.1:${(listener.address() as AddressInfo).port}`;
  const { certFile: caFile } = createCa(scratchHome().home).issue('mail', 'IP:127.0.0.1');

  const sent = sendNotification(
    { type: 'email', url, caFile, from: 'agent@example.org', to: ['ops@example.org'] },
    { cluster: 'flock', sender: 'm1', alerts: [] },
    new AbortController().signal,
  );
  await expect(sent).rejects.toThrow('STARTTLS');
  expect(onAuth).not.toHaveBeenCalled();
});
