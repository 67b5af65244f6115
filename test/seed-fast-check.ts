/** A setup file of vitest. Without it, fast-check takes its seed from the clock. */
import * as fc from 'fast-check';
import { testSeed } from './seed.ts';

fc.configureGlobal({ seed: testSeed });
