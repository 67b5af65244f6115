/** What members and releases agree on about a daemon's repository. */

/** A failure's detail may begin with either text, by which other members recognise it. */
export const repositoryLost = 'its repository is gone';
export const repositoryDamaged = 'its repository is damaged';

/** The file in `daemons/TYPE/` that records which repository the daemon last ran on. */
export const knownHomeFile = 'known-home';
