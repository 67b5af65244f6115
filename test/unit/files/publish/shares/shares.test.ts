/** What a share keeps pinned, and when it is refused, on a real catalog. */
import { describe, expect, test } from 'vitest';
import { type ShareRow, shareRows } from '#base/wire/files/share.ts';
import { passLimitFence } from '#cluster/catalog/index/limit-fences.ts';
import { sharesMax } from '#files/publish/shares/rules.ts';
import { useSharedName } from './shared-name.ts';

const setUp = useSharedName();
const hourMs = 3_600_000;

describe('the hold', () => {
  test('keeps the whole pin until the shared part has copies, and then only the part', async () => {
    const { share, call, root, pinnedOf, verified, visit, rows } = await setUp();
    const { id, cid, urlPath } = await share('@family/trip');
    await call('DELETE', '/v1/names/family');
    expect(await pinnedOf(root, cid)).toEqual([root, cid]);
    verified.add(cid);
    expect(await pinnedOf(root, cid)).toEqual([cid]);
    expect((await visit(`${urlPath}a.txt`)).body).toBe('first');
    await call('DELETE', `/v1/shares/${id}`);
    expect(await pinnedOf(root, cid)).toEqual([]);
    expect(rows()).toEqual([]);
  });

  test("gives a part the copies of the whole, and leaves a user's pin at its end", async () => {
    const { share, call, store, pinnedOf, pinOf } = await setUp();
    const { root } = await store({ 'b.txt': 'loose' });
    await call('PUT', `/v1/pins/${root}`, { name: 'loose', min: 4, max: 5 });
    const { id, cid } = await share(`${root}/b.txt`);
    expect(pinOf(cid)).toMatchObject({ name: 'shared: b.txt', min: 4, max: 5 });
    await call('DELETE', `/v1/shares/${id}`);
    expect(await pinnedOf(root, cid)).toEqual([root]);
    expect(pinOf(root)).toMatchObject({ name: 'loose', min: 4, max: 5 });
  });

  test('outlasts the removal of the pin, until the last share has ended', async () => {
    const { share, call, store, pinnedOf } = await setUp();
    const { root } = await store({ 'b.txt': 'loose' });
    await call('PUT', `/v1/pins/${root}`, {});
    const [first, second] = [await share(root), await share(root)];
    expect((await call('PUT', `/v1/pins/${root}`, { expiresInMs: 1000 })).status).toBe(409);
    expect((await call('DELETE', `/v1/pins/${root}`)).body).toMatchObject({ keptForShares: 2 });
    await call('DELETE', `/v1/shares/${first.id}`);
    expect(await pinnedOf(root)).toEqual([root]);
    await call('DELETE', `/v1/shares/${second.id}`);
    expect(await pinnedOf(root)).toEqual([]);
  });

  test("is released only when the leader's clock and a majority have reached the end", async () => {
    const { share, agent, pinnedOf, root } = await setUp();
    agent.reachedWallMs = () => Date.now() - 2 * hourMs;
    const { cid: past } = await share('@family/trip');
    expect(await pinnedOf(past)).toEqual([past]);
    agent.reachedWallMs = () => Number.NEGATIVE_INFINITY;
    const { cid: present } = await share('@family/diary.txt');
    expect(await pinnedOf(past, present)).toEqual([past, present]);
    agent.reachedWallMs = () => Date.now() + 2 * hourMs;
    expect(await pinnedOf(root, past, present)).toEqual([root, present]);
  });
});

describe('a refusal changes nothing', () => {
  test.each([
    ['@none', '1h', 404, 'none'],
    ['@family/none', '1h', 404, 'does not exist'],
    ['@family/trip/../diary.txt', '1h', 400, "without '..'"],
    ['bafkreiddrcha4m5f4h4ynmujjp7yjkzmcb3ii2ri6xjzx2vclwywurfvvi', '1h', 404, 'no pin'],
    ['@family', '367d', 400, 'ttlSeconds'],
    ['@family', 0, 400, 'ttlSeconds'],
  ])('%s for %s', async (path, ttl, status, detail) => {
    const { ask, bench } = await setUp();
    const before = bench.log.index();
    expect((await ask(path, ttl)).body).toMatchObject({
      status,
      detail: expect.stringContaining(detail),
    });
    expect(bench.log.index()).toBe(before);
  });

  test('a pin that expires sooner', async () => {
    const { ask, call, store } = await setUp();
    const { root } = await store({ 'b.txt': 'brief' });
    await call('PUT', `/v1/pins/${root}`, { expiresInMs: 2 * hourMs });
    expect((await ask(root, '3h')).body.detail).toContain('expires before the share would end');
    expect((await ask(root, '1h')).status).toBe(201);
  });

  test('too many shares', async () => {
    const { ask, share, agent, bench } = await setUp();
    await share('@family');
    const [row] = await agent.pinset.shares.list({ consistency: 'local', timeoutMs: 1000 });
    for (let at = 1; row && at < sharesMax; at++) bench.run(shareRows.put(`${at}`, row));
    expect((await ask('@family')).body.detail).toContain('there are 1000 shares');
  });

  test('if another node takes the last place meanwhile', async () => {
    const { ask, share, agent, bench, meanwhile } = await setUp();
    await share('@family');
    const [row] = await agent.pinset.shares.list({ consistency: 'local', timeoutMs: 1000 });
    for (let at = 2; row && at < sharesMax; at++) bench.run(shareRows.put(`${at}`, row));
    const rival = [shareRows.put('rival', row as ShareRow), ...passLimitFence('shares', null, 1)];
    meanwhile.push(async () => void bench.run({ type: 'batch', commands: rival }));
    expect((await ask('@family')).body.detail).toContain('there are 1000 shares');
  });
});
