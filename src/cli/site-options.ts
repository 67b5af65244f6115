/** The options with which `sync` and `name set` configure a site, and the notes on its rules. */
import { type Command, InvalidArgumentError } from 'commander';
import { asciiDomain, isSiteDomain, takesDomain } from '#base/wire/files/domain.ts';
import { previousFilesDaysMax, previousFilesMsMax } from '#base/wire/files/previous-files.ts';
import type { Context } from './command.ts';
import { waitMs } from './option-values.ts';
import { clean } from './table.ts';

interface SiteOptions {
  readonly domain?: string[] | false;
  readonly listing?: boolean;
  readonly previousFiles?: number;
}

/** A setting that is left out stays unchanged. */
export interface SiteSettings {
  readonly domain?: string | string[] | undefined;
  readonly listing?: boolean | undefined;
  readonly previousFilesMs?: number | undefined;
}

function domains(text: string, before: readonly string[] | false = []): string[] {
  const domain = asciiDomain(text);
  if (isSiteDomain(domain)) return [...(before || []), domain];
  throw new InvalidArgumentError(`${takesDomain}; repeat the option for each.`);
}

function previousFilesMs(text: string): number {
  const ms = waitMs(text);
  if (ms <= previousFilesMsMax) return ms;
  throw new InvalidArgumentError(`It takes at most ${previousFilesDaysMax}d.`);
}

export const withSiteOptions = (command: Command): Command =>
  command
    .option(
      '--domain <domain>',
      'its own host name at the public gateway; further ones redirect to the first',
      domains,
    )
    .option('--listing', 'give visitors folder listings and archives (default for a new name)')
    .option('--no-listing', 'give visitors only files, and only by the name')
    .option(
      '--previous-files <duration>',
      'after each move, serve the files that only the previous version has for this long; 0: never',
      previousFilesMs,
    );

export function siteSettingsOf({ options }: Context): SiteSettings {
  const { domain, listing, previousFiles } = options as SiteOptions;
  return { domain: domain || undefined, listing, previousFilesMs: previousFiles };
}

export function warnOfRules({ io }: Context, { warnings = [] }: { warnings?: string[] }): void {
  for (const warning of warnings) io.err(`bellwether: ${clean(warning)}\n`);
}
