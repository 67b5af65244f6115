/**
 * Records a name with a bucket policy, as this checkout writes it:
 * `node test/formats/record-bucket-policy.ts test/fixtures/formats/bucket-policy-N`.
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { present } from '../../src/base/assert.ts';
import { writeName } from '../../src/catalog/names.ts';
import { nameSettingsOf } from '../../src/names/rules.ts';
import { readBucketPolicy } from '../../src/s3/policy-document.ts';
import { policyOf } from '../e2e/s3-forms.ts';
import { recordedCids } from './recorded-names.ts';

const target = present(process.argv[2], 'the folder of the recording');
mkdirSync(target); // a recording is never replaced
const bucketPolicy = readBucketPolicy('open', policyOf('open'));
const settings = nameSettingsOf('open', null, { bucketPolicy });
const commands = writeName('open', null, { versions: [{ cid: recordedCids.first }], settings });
writeFileSync(join(target, 'name.json'), `${JSON.stringify({ commands }, null, 1)}\n`);
