/**
 * The type of `GET /status` and of its member rows. These fields are public (docs/http-api.md):
 * they can be added but never renamed or removed.
 */
import type { Answer } from '#base/wire/answers/answer.ts';

export type StatusPage = Answer<'Status'>;
export type MemberRow = Answer<'Member'>;
export type MemberDetail = Answer<'MemberDetail'>;
