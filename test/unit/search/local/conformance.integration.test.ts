/** The conformance suite on the embedded index. test/opensearch/ runs it on the other engine. */
import { describe } from 'vitest';
import { inPacks } from '../../../search-conformance/fixture.ts';
import { testQueries } from '../../../search-conformance/queries.ts';
import { testRealFiles } from '../../../search-conformance/real-files.ts';
import { setUp } from './index-fixture.ts';

testQueries(setUp);
testRealFiles(setUp);
describe('with results in packs', () => testQueries(inPacks(setUp)));
