/** The media types of content that is not a plain file. */
export const carType = 'application/vnd.ipld.car';
export const rawType = 'application/vnd.ipld.raw';

/** The body is the link's target. */
export const symlinkType = 'inode/symlink';
