/** Names of files in the data folder that several modules use. */

/** The node's own certificate. */
export const certificateFile = 'certificate.jwt';
/** The public keys of the cluster's CA. */
export const authorityFile = 'authority.json';

/** The folder of the pin table of the kubo engines, inside the content folder. */
export const kuboFolder = 'kubo';
/** An empty database, whose lock keeps a second agent or command out of the folder. */
export const lockFile = 'lock.sqlite';
