/**
 * Masks credentials in URLs, such as the token in a follower's configuration URL. Daemons print and
 * store these URLs, and readers of their output must not see the secret.
 */
const inUrl = /:\/\/[^\s/@:"']*:[^\s/@"']*@/g;

export const hideCredentials = (text: string): string => text.replace(inUrl, '://***@');
