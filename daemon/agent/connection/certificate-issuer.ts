/** Where an agent gets the certificate of its HTTPS listener, and when it needs a new one. */

import type { AgentTrust, ControlClient } from "../../../control/index.ts";
import { isSocket } from "../../../control/index.ts";
import type { NodeUnderlay } from "../../process/address/underlay.ts";
import type { FabricIssuer } from "../../process/http/fabric-issuer.ts";
import { whenConnected } from "./server-connection.ts";

/** Returns an issuer that asks the servers once the node is connected; undefined if no server can issue certificates. */
export function agentIssuer(
  trust: AgentTrust | undefined,
  servers: readonly string[],
  {
    client,
    ...rest
  }: Pick<FabricIssuer, "directory" | "mustName" | "clock"> & { readonly client: ControlClient },
): FabricIssuer | undefined {
  if (!trust || servers.every(isSocket)) return undefined;
  return {
    ...rest,
    onAuthority: (listener) => trust.onAuthority(listener),
    issue: async (request) => {
      await whenConnected(client);
      return trust.issueServing(request);
    },
  };
}

/** Also requests a new certificate after this node's address has changed at the servers. */
export function followingAddress(
  issuer: FabricIssuer,
  underlay: Pick<NodeUnderlay, "onChange">,
  client: Pick<ControlClient, "onState">,
): FabricIssuer {
  return {
    ...issuer,
    onAuthority: (listener) => {
      let isDue = false;
      const stops = [
        issuer.onAuthority(listener),
        underlay.onChange(() => {
          isDue = true;
        }),
        client.onState(({ connected }) => {
          if (!connected || !isDue) return;
          isDue = false;
          listener();
        }),
      ];
      return () => {
        for (const stop of stops) stop();
      };
    },
  };
}
