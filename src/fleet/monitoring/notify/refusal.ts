/** A recipient that a mail server has refused. */
export interface Refusal {
  readonly recipient: string;
  /** The server's reply. */
  readonly reason: string;
  /** A 4xx reply, which asks for another attempt. */
  readonly isTemporary: boolean;
}

export const refusalText = (refusals: readonly Refusal[]): string =>
  `refused: ${refusals.map(({ recipient, reason }) => `${recipient} (${reason})`).join(', ')}`;
