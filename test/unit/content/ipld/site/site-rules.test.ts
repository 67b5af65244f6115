/** What the lines of `_redirects` and `_headers` mean, and which of them are not honoured. */
import { expect, test } from 'vitest';
import { headersAt, parseHeaders } from '#content/ipld/site/headers-file.ts';
import { sitePathOf } from '#content/ipld/site/path-pattern.ts';
import { locationOf, outcomesOf, parseRedirects } from '#content/ipld/site/redirects-file.ts';

test.each([
  ['/blog* /news:splat', '/blog-2020', '/news-2020'],
  ['/blog* /news:splat', '/blog/x', '/news/x'],
  ['/blog* /news:splat', '/blog', '/news'],
  ['/blog* /news:splat', '/blo', null],
  ['/bü* /b:splat', '/b%C3%BCcher/%2F', '/bcher/%2F'],
  ['/old/* https://docs.example.org/:splat', '/old/guide/', 'https://docs.example.org/guide/'],
  ['/old/* https://example.org:8443/:splat', '/old/@a+b,c:d', 'https://example.org:8443/@a+b,c:d'],
  ['/old/* /new/:splat', '/old', '/new/'],
  ['/old/* /:splat', '/old//example.net', '/example.net'],
  ['/old* /:splat', '/old//example.net', '/example.net'],
  ['/old/* /:splat', '/old/\\example.net', '/%5Cexample.net'],
  ['/p/:post-id /posts/:post-id.html', '/p/7/', '/posts/7.html'],
  ['/:post/:post-id /:post-id/:post-old', '/a/b', '/b/a-old'],
  ['/:year/:month /:year-:month', '/2020/05', '/2020-05'],
  ['/s/:q /find?q=:q', '/s/a&b=c', '/find?q=a%26b%3Dc'],
  ['/a /b?x=rule&y=rule#top', '/a?x=mine&z', '/b?y=rule&x=mine&z#top'],
  ['/a%20b /ü', '/a%20b', '/%C3%BC'],
])('%s leads %s to %s', (rule, url, location) => {
  const { rules, problems } = parseRedirects(rule);
  const [path = '', search = ''] = url.split(/(?=\?)/);
  const [outcome] = outcomesOf(rules, sitePathOf(path));
  expect([outcome ? locationOf(outcome, search) : null, problems]).toEqual([location, []]);
});

test.each([
  ['/a', 'FROM TO'],
  ['a /b', 'begins with /'],
  ['https://old.example.net/* https://example.org/:splat 301!', 'names a host'],
  ['/a/*/b /c', 'only at its end'],
  ['/a /b 305', 'STATUS'],
  ['/ /de 302 Language=de', 'conditions'],
  ['/admin/* /admin/:splat 200! Role=admin', 'conditions'],
  ['/store id=:id /blog/:id 301', 'query'],
  ['/api/* https://example.net/:splat 200', 'no proxy'],
  ['/* index.html 200', 'TO begins with /'],
  ['/a javascript:alert(1)', 'TO begins with /'],
  ['/a* https://example.org:splat', 'host of TO'],
  ['/:a/:a /b', 'twice'],
  ['/:a.html /b', 'whole segment'],
  [`/* /${':splat'.repeat(17)}`, 'at most 16'],
])('the rule %s is named, and the others work', (rule, why) => {
  const { rules, problems } = parseRedirects(`/ok /fine\n${rule}\n\n/* /index.html 200`);
  expect(problems).toEqual([{ line: 2, text: expect.stringContaining(why) }]);
  expect(rules.map(({ to }) => to)).toEqual(['/fine', '/index.html']);
});

test('a forced rule works, and is named because a file still wins', () => {
  expect(parseRedirects('/a /b 302!')).toMatchObject({
    rules: [{ status: 302 }],
    problems: [{ line: 1, text: expect.stringContaining('a file wins') }],
  });
});

const headersOf = (text: string, path: string) =>
  Object.fromEntries(headersAt(parseHeaders(text).rules, sitePathOf(path)));

test('the headers of all matching paths apply, and a later path replaces a header', () => {
  const text = `# all pages
/*
  X-Frame-Options: DENY
  Cache-Control: no-cache
/assets/*.js
\tcache-control: public
\tCache-Control:immutable\r
/:lang/about
Link: </a#b>; rel=preload`;
  const all = { 'x-frame-options': ['DENY'], 'cache-control': ['no-cache'] };
  expect(parseHeaders(text).problems).toEqual([]);
  expect(headersOf(text, '/assets/a.css')).toEqual(all);
  expect(headersOf(text, '/assets/b/a.js')['cache-control']).toEqual(['public', 'immutable']);
  expect(headersOf(text, '/de/about/')).toEqual({ ...all, link: ['</a#b>; rel=preload'] });
});

test.each([
  ['Set-Cookie: a=b; DOMAIN = example.org', 'other sites'],
  ['Set-Cookie: a=b;\tDomain=.example.org', 'other sites'],
  ['Clear-Site-Data: "cookies"', 'other sites'],
  ['Content-Length: 0', 'framing'],
  ['transfer-encoding : chunked', 'framing'],
  ['Content-Encoding: gzip', 'framing'],
  ['Connection: close', 'connection'],
  ['X-Accel-Redirect: /internal', 'proxy'],
  ['Location: /a', '_redirects'],
  ['Basic-Auth: user:password', 'NO password'],
  ['X-A: b\u2028X-B: c', 'ASCII'],
  ['X-A: b\u010aX-B: c', 'ASCII'],
  ['X-A: b\0', 'ASCII'],
  [':status: 200', 'NAME: VALUE'],
  ['! X-Frame-Options', 'NAME: VALUE'],
  [`X-A: ${'a'.repeat(9000)}`, 'at most'],
])('the header %j is named and left out', (line, why) => {
  const text = `/*\n  ${line}\n  X-Kept: yes`;
  expect(parseHeaders(text).problems).toEqual([{ line: 2, text: expect.stringContaining(why) }]);
  expect(headersOf(text, '/')).toEqual({ 'x-kept': ['yes'] });
});

test.each(['https://example.org/*', '/*/a/*', 'assets/*'])(
  'the headers below %s go to no other path',
  (path) => {
    const text = `/*\n  A: b\n${path}\n  C: d`;
    expect(parseHeaders(text).problems[0]?.line).toBe(3);
    expect(headersOf(text, '/x')).toEqual({ a: ['b'] });
  },
);

test.each([
  ['a later, wider path', '/a/:page\nX-A: 1\n/*\nX-A: 2', true],
  ['the same path', '/a\nX-A: 1\n/a\nX-A: 2', true],
  ['an exception to a policy', '/*\nX-Robots-Tag: noindex\n/a\nX-Robots-Tag: nofollow', true],
  ['an exception that repeats it', '/*\nLink: <a>\n/a\nLink: <a>\nLink: <b>', false],
  ['an exception to another header', '/*\nX-A: 1\n/a\nX-A: 2', false],
  ['another path', '/a/*\nLink: <a>\n/b/*\nLink: <b>', false],
])('a value that is lost is named: %s', (_, text, isLost) => {
  const problem = { line: 2, text: expect.stringContaining('line 4 replaces this value') };
  expect(parseHeaders(text).problems).toEqual(isLost ? [problem] : []);
});

test('a response gets at most 16 KiB of headers', () => {
  const lines = ['a', 'b', 'c'].map((name) => `${name}: ${'x'.repeat(7000)}`);
  expect(Object.keys(headersOf(['/*', ...lines].join('\n'), '/'))).toEqual(['a', 'b']);
});

const long = (name: string): string => `${name}: ${'x'.repeat(7000)}`;

test.each([
  ['one path', ['/*', long('a'), long('b'), long('c'), 'd: e'], [4]],
  ['one repeated header', ['/*', long('a'), long('a'), long('a')], [4]],
  ['paths that overlap', ['/a/*', long('a'), long('b'), '/*.js', long('c')], [5]],
  [
    'a header that each path replaces',
    ['/*', long('a'), '/a/*', long('a'), '/*.js', long('a')],
    [],
  ],
])('the line that exceeds 16 KiB of headers is named: %s', (_, lines, named) => {
  const text = lines.join('\n');
  const problems = named.map((line) => ({ line, text: expect.stringContaining('16 KiB') }));
  expect(parseHeaders(text).problems).toEqual(problems);
  const isWhole = lines.every(
    (line) => line[0] === '/' || line.charAt(0) in headersOf(text, '/a/b.js'),
  );
  expect(isWhole).toBe(named.length === 0);
});

test('many short headers take at most 16 KiB as they are sent', () => {
  const lines = Array.from({ length: 4000 }, (_, at) => `  X-${1000 + at}: v`);
  const sent = headersAt(parseHeaders(['/*', ...lines].join('\n')).rules, sitePathOf('/'));
  expect(sent.size).toBe(Math.floor((16 * 1024) / 'x-1000: v\r\n'.length));
});
