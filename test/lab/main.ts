/**
 * Runs one scenario, given by its name and its argument as JSON. It changes interfaces and routes,
 * so it must run in namespaces of its own (run.ts). Ends with 0 if the agents cope.
 */
import { busyName } from './busy-name.ts';
import { farAdd } from './far-add.ts';
import { behindNat, sendLimit } from './home.ts';
import { largeWrite } from './large-write.ts';
import { leecherReads } from './leecher-reads.ts';
import { lostAdder } from './lost-adder.ts';

const scenarios = { lostAdder, largeWrite, leecherReads, behindNat, sendLimit, farAdd, busyName };
export type Scenarios = typeof scenarios;

const [name, argument = 'null'] = process.argv.slice(2);
await scenarios[name as keyof Scenarios](JSON.parse(argument));
process.exit(0);
