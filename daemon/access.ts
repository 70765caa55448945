/** Connects ACL tokens to this process: a server reads them from its registry, an agent asks its servers. */
import { everybody, type RightsSource, type ServerAcl } from "../api/index.ts";
import type { Clock } from "../clock/index.ts";
import { isFabricError } from "../errors/index.ts";
import { AclWriter, allRights, noRights, type Registry, TokenRights } from "../registry/index.ts";
import type { Store } from "../store/index.ts";
import type { AgentTokens } from "./agent-tokens.ts";
import type { RightsNow } from "./names/guarded-catalog.ts";
import type { LiveSetting } from "./process/live-setting.ts";
import type { Log } from "./process/log.ts";

/** Returns undefined when ACLs are disabled. */
export function serverAcl(
  store: Store,
  registry: Registry,
  clock: Clock,
  defaultPolicy: "allow" | "deny" | undefined,
): ServerAcl | undefined {
  if (defaultPolicy === undefined) return undefined;
  return {
    rights: new TokenRights(registry.acl, registry.datacenter, defaultPolicy, clock),
    reads: registry.acl,
    writer: new AclWriter({ store, registry, clock }),
    defaultPolicy,
  };
}

/** Returns the rights that DNS uses in a process with a server. */
export function rightsBeside(
  acl: ServerAcl | undefined,
  registry: Pick<Registry, "onChange">,
  ownToken: LiveSetting<string>,
): RightsNow {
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

/** Runs before the listeners open, so that no client can bootstrap first. @throws REGISTRY_INVALID */
export async function createInitialToken(
  { writer, reads }: ServerAcl,
  secret: string,
  log: Log,
): Promise<void> {
  await writer.initialize(secret);
  if (!reads.tokens.find(secret))
    log.warn(
      {},
      "--acl-initial-token-file has no effect: the store is already bootstrapped; remove the option",
    );
}
