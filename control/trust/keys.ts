/** Store keys of authorities, tokens and certificates. */
export const authorityKey = "trust/authority";
export const departedPrefix = "trust/departed/";
export const ephemeralNodesPrefix = "trust/ephemeral-nodes/";
export const ephemeralTokensPrefix = "trust/ephemeral-tokens/";
export const forgottenPrefix = "trust/forgotten/";
export const generationsPrefix = "trust/nodes/";
export const issuedPrefix = "trust/issued/";
export const membersPrefix = "trust/members/";
export const revokedMachinesPrefix = "trust/revoked-machines/";
export const serverTokensPrefix = "trust/server-tokens/";
export const tokensPrefix = "trust/tokens/";

export function revokedMachineKey(tokenId: string, generation: number): string {
  return `${revokedMachinesPrefix}${tokenId}/${generation}`;
}
