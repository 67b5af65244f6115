/**
 * Applies `"a phrase"`, `prefix*` and `-word` to whole files, although OpenSearch matches sections
 * and cannot check how a word was typed. The files of a rare term are listed beforehand and become
 * a filter. A common term is checked on the files that a ranking offers.
 */
import { holds, type ParsedQuery, type Requirement } from '../plan/query.ts';
import { clausesIn, termFields } from './clauses.ts';
import type { Dsl, IndexApi } from './index-api.ts';

export interface FileCondition {
  readonly filter: Dsl;
  /** Takes files that match `filter`, and returns those that meet the rest of the condition. */
  passing(files: readonly string[]): Promise<Set<string>>;
}

/** A term is rare if no more sections and names have it. */
const rareMax = 500;
const pageSections = 200;

const matching = ({ clause }: Requirement): Dsl[] =>
  termFields.map((field) => clausesIn(field, [clause]));

const fieldsFor = ({ pattern }: Requirement) =>
  pattern === null ? (['file'] as const) : (['file', 'body'] as const);

const isHeldBy = ({ pattern }: Requirement, body = ''): boolean =>
  pattern === null || holds(body, pattern);

const queryOf = (requirement: Requirement, filter: readonly Dsl[]): Dsl => ({
  bool: { filter: [...filter, { bool: { should: matching(requirement) } }] },
});

/** All files that hold it, or null if it is common. */
async function allFilesWith(index: IndexApi, requirement: Requirement, filters: readonly Dsl[]) {
  const query = queryOf(requirement, filters);
  const beyond = await index.search([], { query, from: rareMax, size: 1 });
  if (beyond.hits.hits.length > 0) return null;
  const { hits } = await index.search<'file' | 'body'>(fieldsFor(requirement), {
    query,
    size: rareMax,
  });
  const held = hits.hits.filter(({ _source }) => isHeldBy(requirement, _source.body));
  return [...new Set(held.map(({ _source }) => _source.file))];
}

async function filesWith(index: IndexApi, requirement: Requirement, files: readonly string[]) {
  const open = new Set(files);
  for (let after: string | undefined = ''; after !== undefined && open.size > 0;) {
    const query = queryOf(requirement, [{ terms: { file: [...open] } }]);
    const page: Dsl = { query, size: pageSections, sort: ['id'], search_after: [after] };
    const { hits } = await index.search<'file' | 'body'>(fieldsFor(requirement), page);
    for (const { _source } of hits.hits)
      if (open.has(_source.file) && isHeldBy(requirement, _source.body)) open.delete(_source.file);
    after = hits.hits[pageSections - 1]?._id;
  }
  return new Set(files.filter((file) => !open.has(file)));
}

export async function conditionOf(
  index: IndexApi,
  { required, excluded }: ParsedQuery,
  filters: readonly Dsl[],
): Promise<FileCondition> {
  const tests = await Promise.all(
    [...required, ...excluded].map(async (requirement, at) => ({
      requirement,
      isWanted: at < required.length,
      found: await allFilesWith(index, requirement, filters),
    })),
  );
  const listed = (wanted: boolean): Dsl[] =>
    tests.flatMap(({ isWanted, found }) =>
      isWanted === wanted && found !== null ? [{ terms: { file: found } }] : [],
    );
  return {
    filter: { bool: { filter: [...filters, ...listed(true)], must_not: listed(false) } },
    passing: async (files) => {
      let rest = files;
      for (const { requirement, isWanted } of tests.filter(({ found }) => found === null)) {
        const found = await filesWith(index, requirement, rest);
        rest = rest.filter((file) => found.has(file) === isWanted);
      }
      return new Set(rest);
    },
  };
}
