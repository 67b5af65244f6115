/** The conformance suite on the engines that store their copies in a real kubo. */
import { contentConformance } from '../conformance/content.ts';
import { linkTo, openLab } from './kubo-engines.ts';

for (const name of ['kubo', 'ipfs-cluster'] as const)
  contentConformance(name, async () => {
    const lab = await openLab();
    const engines = await Promise.all(
      ['a', 'b', 'c'].map(async (node) =>
        lab.engine(node, name, linkTo((await lab.kubo(node)).url)),
      ),
    );
    return { engines, close: lab.close };
  });
