/** ACL rights on an agent whose server is in the same process. */
import { everybody, type RightsSource, type ServerAcl } from "../../../api/index.ts";
import { isFabricError } from "../../../base/errors/index.ts";
import { allRights, noRights, type Registry, type Rights } from "../../../registry/index.ts";
import type { LiveSetting } from "../../process/live-setting.ts";
import type { AgentTokens } from "./agent-tokens.ts";
import type { RightsNow } from "./rights-now.ts";

export interface RightsBeside extends RightsNow {
  readonly own: Rights;
}

/** Returns the rights that DNS uses in a process with a server. */
export function rightsBeside(
  acl: ServerAcl | undefined,
  registry: Pick<Registry, "onChange">,
  ownToken: LiveSetting<string>,
): RightsBeside {
  return {
    get own() {
      if (!acl) return allRights;
      try {
        return acl.rights.of(ownToken.current);
      } catch (error) {
        if (!isFabricError(error, "REGISTRY_TOKEN_UNKNOWN")) throw error;
        return noRights;
      }
    },
    onChange: (listener) => {
      const stops = [
        ownToken.onChange(listener),
        registry.onChange(({ topics }) => {
          if (topics.has("acl")) listener();
        }),
      ];
      return () => {
        for (const stop of stops) stop();
      };
    },
  };
}

/** Returns the rights of HTTP requests in a process with an agent and a server. */
export function rightsOfServer(acl: ServerAcl | undefined, tokens: AgentTokens): RightsSource {
  return acl ? tokens.around((secret) => acl.rights.of(secret)) : everybody;
}
