/** Finds the wallets whose pending messages can't be mined, because an earlier nonce is missing. */
import { z } from 'zod';
import { nonceGap, type Problem } from '../api.ts';
import { type LotusRpc, resultOf } from './lotus-rpc.ts';

/** Lotus's `CheckStatusMessageNonce`. */
const nonceCheck = 10;

/** A list of checks for each pending message, in the order of the nonces. */
const checksSchema = z
  .array(
    z.array(
      z.object({
        Code: z.int(),
        OK: z.boolean(),
        Hint: z.object({ nextNonce: z.number().optional() }).nullish(),
      }),
    ),
  )
  .nullable();

/** Asks for each wallet, because the whole pool of mainnet is megabytes of others' messages. */
export async function findNonceGaps(
  rpc: LotusRpc,
  addresses: readonly string[],
): Promise<Problem[]> {
  const found = addresses.map(async (address): Promise<Problem[]> => {
    const answer = await rpc.ask('Filecoin.MpoolCheckPendingMessages', [address], checksSchema);
    const checks = (resultOf(answer) ?? []).flat();
    const nonce = checks.find(({ Code, OK }) => Code === nonceCheck && !OK)?.Hint?.nextNonce;
    if (nonce === undefined) return [];
    return [{ code: nonceGap, text: `messages of ${address} wait for the missing nonce ${nonce}` }];
  });
  return (await Promise.all(found)).flat();
}
