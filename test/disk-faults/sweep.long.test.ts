/** Every case of the sweep of disk faults. */
import { cases, sweep } from './sweep.ts';

sweep(cases);
