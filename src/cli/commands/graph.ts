/** The `graph` commands, which query and export the knowledge graph. */

import { type Command, Option } from 'commander';
import type { GraphEdge, IndexEntry, InputOf } from '#api/client/index.ts';
import { plural } from '#base/words.ts';
import { directions } from '#search/api.ts';
import type { Act, Context } from '../command.ts';
import { ExitError } from '../exit-code.ts';
import { parseWholeNumber } from '../option-values.ts';
import { clean, tableOf } from '../table.ts';
import { entryPages } from './index-transfer.ts';

type Options = Omit<InputOf<'getGraphNeighbors'>, 'node'>;

const quoted = (text: string): string =>
  `"${text.replace(/["\\]/g, '\\$&').replace(/\r?\n|\r/g, '\\n')}"`;

/** A name that is an absolute IRI stays as it is. Any other is encoded below `base`. */
const iri = (name: string, base: string): string =>
  /^(https?:\/\/|urn:|ipfs:\/\/)[^\p{Cc} <>"{}|^`\\]+$/u.test(name)
    ? `<${name}>`
    : `<urn:bellwether:${base}:${encodeURIComponent(name.toWellFormed())}>`;

const formats = {
  dot: {
    head: 'digraph bellwether {\n',
    edge: ({ from, to, type }: GraphEdge) =>
      `  ${quoted(from)} -> ${quoted(to)} [label=${quoted(type)}];\n`,
    node: (name: string) => `  ${quoted(name)};\n`,
    tail: '}\n',
  },
  ntriples: {
    head: '',
    edge: ({ from, to, type }: GraphEdge) =>
      `${iri(from, 'node')} ${iri(type, 'type')} ${iri(to, 'node')} .\n`,
    node: () => '',
    tail: '',
  },
};

const isEdge = (value: IndexEntry['value']): value is IndexEntry['value'] & GraphEdge =>
  [value.from, value.to, value.type].every((field) => typeof field === 'string' && field !== '');

async function exportGraph({ client, io, options }: Context): Promise<void> {
  const format = formats[options.format as keyof typeof formats];
  let { head } = format;
  for await (const entries of entryPages(client, 'knowledge_graph', { derived: true })) {
    const lines = entries.map(({ key, value }) =>
      isEdge(value) ? format.edge(value) : format.node(key),
    );
    io.out(head + lines.join(''));
    head = '';
  }
  io.out(format.tail);
}

async function neighbors({ client, args: [node = ''], options, print }: Context): Promise<void> {
  const { depth, direction, type, limit } = options as Options;
  const answer = await client.getGraphNeighbors({ node, depth, direction, type, limit });
  print(answer, () => {
    const rows = answer.edges.map((edge) => [edge.from, edge.type, edge.to]);
    const cut = answer.truncated
      ? `cut at ${plural(answer.nodes.length, 'node')}; --limit shows more\n`
      : '';
    return rows.length === 0
      ? `no edges\n${cut}`
      : `${tableOf(['FROM', 'TYPE', 'TO'], rows)}${cut}`;
  });
}

async function path({
  client,
  args: [from = '', to = ''],
  options,
  json,
  print,
}: Context): Promise<void> {
  const { depth, direction, type } = options as Options;
  const answer = await client.getGraphPath({ from, to, depth, direction, type });
  if (answer.path === null && !json)
    throw new ExitError(
      'not found',
      answer.truncated ? 'no path was found within the limits of the search' : 'there is no path',
    );
  print(answer, () => `${answer.path?.map(clean).join('\n')}\n`);
}

export function addGraphCommands(program: Command, act: Act): void {
  const graph = program.command('graph').description('query and export the knowledge graph');
  const nodeHelp = 'a node: CID[/path], @NAME[/path], or a name from your own edges';
  const walking = (name: string): Command =>
    graph
      .command(name)
      .addOption(
        new Option('--direction <way>', 'edges to follow (default: out)').choices(directions),
      )
      .option('--type <type>', 'follow only edges of this type, such as contains or links_to');
  walking('neighbors')
    .description('list the edges around a node')
    .argument('<node>', nodeHelp)
    .option('--depth <steps>', 'how far to go, up to 10 (default: 1)', parseWholeNumber)
    .option(
      '--limit <count>',
      'maximum number of nodes, up to 10000 (default: 1000)',
      parseWholeNumber,
    )
    .action(act(neighbors));
  walking('path')
    .description('find a shortest path; without --json, exits with 3 if there is none')
    .argument('<from>', nodeHelp)
    .argument('<to>')
    .option('--depth <steps>', 'maximum length, up to 1000 (default: 100)', parseWholeNumber)
    .action(act(path));
  graph
    .command('export')
    .description('print the whole graph')
    .addOption(new Option('--format <format>').choices(Object.keys(formats)).default('dot'))
    .action(act(exportGraph));
}
