/** The conformance suite on the embedded index. test/opensearch/ runs it on the other engine. */
import { testQueries } from '../../../search-conformance/queries.ts';
import { testRealFiles } from '../../../search-conformance/real-files.ts';
import { setUp } from './index-fixture.ts';

testQueries(setUp);
testRealFiles(setUp);
