/** The tokens that an agent uses itself. Those that `/v1/agent/token/…` sets stay in memory, as by default in Consul. */
import { hash } from "node:crypto";
import type { AgentTokenBackend, RightsSource } from "../../../api/index.ts";
import { allRights, anonymousSecret, Rights } from "../../../registry/index.ts";
import { LiveSetting } from "../../process/live-setting.ts";
import type { RightsNow } from "./rights-now.ts";

export class AgentTokens {
  /** The token of DNS queries: the DNS token, else the default token. */
  readonly forDns: LiveSetting<string>;
  readonly #default: LiveSetting<string>;
  readonly #dns: LiveSetting<string>;
  readonly #recoveryRights: Rights;
  /** A digest, so that the duration of a comparison reveals nothing about the secret. */
  #recovery = "";

  /** @param defaultToken applies to requests without a token */
  constructor(node: string, defaultToken: LiveSetting<string>, dnsToken: LiveSetting<string>) {
    this.#dns = dnsToken;
    this.#default = defaultToken;
    this.forDns = new LiveSetting(dnsToken.current || defaultToken.current);
    this.#recoveryRights = new Rights({
      accessor: `agent-recovery:${node}`,
      defaultAccess: "deny",
      rules: [{ resource: "agent", match: "exact", name: node, access: "write" }],
    });
    for (const token of [defaultToken, dnsToken])
      token.onChange(() => this.forDns.set(dnsToken.current || defaultToken.current));
  }

  /** Adds the default token and the recovery token to the tokens that the servers know. */
  around(source: RightsSource): RightsSource {
    return (secret) => {
      if (this.#recovery !== "" && hash("sha256", secret) === this.#recovery) return this.#recoveryRights;
      // To the source, "" means the token of DNS.
      return source(secret || this.#default.current || (this.#dns.current === "" ? "" : anonymousSecret));
    };
  }

  backend(rights: RightsNow): AgentTokenBackend {
    return {
      isEnabled: async () => (await rights.own) !== allRights,
      set: (kind, secret) => {
        if (kind === "default") this.#default.set(secret);
        else if (kind === "dns") this.#dns.set(secret);
        else this.#recovery = secret && hash("sha256", secret);
      },
    };
  }
}
