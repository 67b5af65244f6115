/** The place in the dashboard, kept in the URL's fragment: `#/page?name=value`. */
import { useEffect, useState } from 'preact/hooks';
import { urlOf } from './api.ts';

export type Params = Readonly<Record<string, string | undefined>>;

export const linkTo = (page: string, params: Params = {}): string => `#/${urlOf([page], params)}`;

export function goTo(page: string, params: Params = {}): void {
  location.hash = linkTo(page, params);
}

function placeOf(hash: string): { readonly page: string; readonly params: Params } {
  const [page = '', search = ''] = hash.slice(2).split('?');
  return { page, params: Object.fromEntries(new URLSearchParams(search)) };
}

export function useRoute(): { readonly page: string; readonly params: Params } {
  const [hash, setHash] = useState(location.hash);
  useEffect(() => {
    const follow = (): void => setHash(location.hash);
    addEventListener('hashchange', follow);
    follow();
    return () => removeEventListener('hashchange', follow);
  }, []);
  return placeOf(hash);
}

/** Takes a form's fields instead of submitting it. */
export const onSubmit =
  (take: (fields: Record<string, string>) => unknown) =>
  (event: Event): void => {
    event.preventDefault();
    take(Object.fromEntries(new FormData(event.currentTarget as HTMLFormElement)) as never);
  };
