import { expect, test } from 'vitest';
import { blocksOf, missingLines, readFleetGuide, readPage } from './blocks.ts';

const fenced = (language: string, text: string): string => `\`\`\`${language}\n${text}\n\`\`\`\n`;

test.each(['README.md', 'docs/getting-started.md', 'docs/tasks.md'])(
  'every block of %s is run or marked',
  (path) => {
    expect(blocksOf(readPage(path)).length).toBeGreaterThan(0);
  },
);

test('every block of the guide to a fleet is run or marked', () => {
  expect(blocksOf(readFleetGuide()).length).toBeGreaterThan(0);
});

test('a block is read with its heading, mark and output, also inside a list', () => {
  const listed = `<!-- repeat -->\n${fenced('sh', 'date')}${fenced('text', 'today')}`;
  const page = [
    `# One\n\n<!-- not run: it needs root -->\n${fenced('sh', 'reboot')}`,
    `${fenced('sh', 'true')}\n## Two\n\n1. Look.\n\n${listed.replace(/^(?=.)/gm, '   ')}`,
  ].join('\n');
  expect(blocksOf(page)).toEqual([
    { section: 'One', script: 'true', repeats: false, output: '' },
    { section: 'Two', script: 'date', repeats: true, output: 'today' },
  ]);
});

test.each([
  ['another language', fenced('bash', 'true')],
  ['no language', fenced('', 'true')],
  ['output without a command', fenced('text', 'true')],
  ['a mark without a reason', `<!-- not run -->\n${fenced('sh', 'true')}`],
])('a block is refused for %s', (_, page) => {
  expect(() => blocksOf(page)).toThrow('neither run nor marked');
});

test('a shown line must be a whole printed line, apart from what varies', () => {
  const printed = 'm2 leads in term 7\nw1   alive  100\n1 copy verified\n';
  expect(missingLines('w1 alive …\n…\nm2 leads in term 3', printed)).toEqual([]);
  expect(missingLines('voters  m1, m2, w1; …', 'voters m1, w1, m2; all up')).toEqual([]);
  const wrong = ['m1 leads in term 7', 'w1 alive', 'w. alive 100', '3 copies verified'];
  expect(missingLines(wrong.join('\n'), printed)).toEqual(wrong);
});
