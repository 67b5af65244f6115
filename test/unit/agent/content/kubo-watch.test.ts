/** When the content engine may use this machine's kubo, and the reason when it may not. */
import { expect, onTestFinished, test } from 'vitest';
import { createKuboWatch } from '#agent/content/kubo-watch.ts';
import { AgentError } from '#base/error.ts';
import type { DaemonView, Finding } from '#daemons/api.ts';
import { refusalFinding } from '#daemons/authorization.ts';
import { serve } from '../../../http-server.ts';

/** The link to a running kubo with this finding, and the calls that it got. */
async function linkWith(
  finding: Partial<Finding>,
  isStore = true,
  claimants = ['n1'],
  options = {},
) {
  const calls: string[] = [];
  const kubo = await serve(async ({ url = '' }, response) => {
    calls.push(url);
    if (url.includes('mkdir')) claimants.push('n1');
    response.end(JSON.stringify({ Entries: claimants.map((Name) => ({ Name })) }));
  });
  const view = {
    state: 'running',
    folder: '/repo',
    finding: { problems: [], facts: {}, ...finding },
  };
  const watch = createKuboWatch({
    daemon: {
      view: () => view as unknown as DaemonView,
      endpoint: () => ({ url: kubo.url, authorization: null, tls: null }),
    },
    options,
    claim: isStore ? { clusterId: 'c', node: 'n1', isMember: () => true } : null,
    onChange: () => undefined,
    onFailure: (error) => expect.unreachable(String(error)),
  });
  onTestFinished(async () => {
    await watch.stop();
    await kubo.close();
  });
  watch.start();
  await expect.poll(() => watch.link().state).not.toBe('starting');
  return { link: watch.link(), calls };
}

test.each(['0.37.0', '0.9.1', '0.37.0-rc1'])('kubo %s is refused untouched', async (version) => {
  const why = `kubo ${version} is too old to store copies; upgrade it to 0.38 or newer`;
  expect(await linkWith({ version })).toEqual({ link: { state: 'down', why }, calls: [] });
});

test.each(['0.38.0', '0.100.0', '1.0.0', 'custom'])('kubo %s is used', async (version) => {
  expect((await linkWith({ version })).link).toMatchObject({ state: 'up', folder: '/repo' });
});

test('a public kubo gets its first copy only with consent, and one that has copies goes on', async () => {
  const finding = { version: '0.43.0', facts: { network: 'public' } };
  const refused = await linkWith(finding, true, []);
  const why = expect.stringContaining('`daemons.ipfs.network: public`');
  expect(refused.link).toEqual({ state: 'down', why });
  expect(refused.calls.join()).not.toContain('mkdir');
  expect((await linkWith(finding, true, [], { network: 'public' })).link.state).toBe('up');
  expect((await linkWith(finding)).link.state).toBe('up');
});

test('an old kubo is still a source of blocks', async () => {
  expect((await linkWith({ version: '0.20.0' }, false)).link.state).toBe('up');
});

test('a kubo that refuses the credentials is down for that reason', async () => {
  const finding = refusalFinding(new AgentError('unauthorized', 'HTTP 403'), 'ipfs', null);
  expect((await linkWith(finding)).link).toEqual({
    state: 'down',
    why: expect.stringMatching(/check daemons.ipfs.auth \(HTTP 403\)/),
  });
});
