/** What `forget` and `revoke` say of the removed machine's daemons. */
import { programText } from './program-name.ts';

export const shutOutText = (): string =>
  'If it has a kubo or an ipfs-cluster peer, those can read on until you run ' +
  `\`${programText()} network-key rotate\`\n`;
