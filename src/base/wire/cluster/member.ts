/**
 * Roles, their rights and ranks, and the member record that a certificate holds (certificate.ts). A
 * role is not a state: leader, candidate, follower and learner are states.
 */
import { z } from 'zod';

export const roles = ['master', 'worker', 'leecher', 'witness'] as const;
export type Role = (typeof roles)[number];

export const certificateSchema = z.looseObject({
  peerId: z.string().min(1).max(128),
  name: z.string().regex(/^[a-z0-9][a-z0-9.-]{0,62}$/),
  role: z.enum(roles),
  /** The order of leaders: higher leads. See rankOf. */
  rank: z.int().min(0).max(3999),
  zone: z.string().max(63),
  votes: z.boolean(),
  leads: z.boolean(),
});
export type Certificate = Readonly<z.infer<typeof certificateSchema>>;

/**
 * What a role allows: masters and workers vote and may lead, a witness votes, a leecher
 * neither.
 */
export function rightsOf(role: Role, workersMayLead: boolean): { votes: boolean; leads: boolean } {
  switch (role) {
    case 'master':
      return { votes: true, leads: true };
    case 'worker':
      return { votes: true, leads: workersMayLead };
    case 'witness':
      return { votes: true, leads: false };
    case 'leecher':
      return { votes: false, leads: false };
  }
}

export const rankWithinMax = 999;

/**
 * One number for the order: the role first, then the operator's optional rank (0..999) within
 * it.
 */
export function rankOf(role: Role, within = 0): number {
  const base = { master: 3000, worker: 2000, witness: 1000, leecher: 0 }[role];
  return base + within;
}
